package config

import (
	"strconv"
	"strings"
)

// Handle names a directive whose value has the type T. Only this package creates handles, so a mistyped directive, or
// a read with the wrong type, does not compile. handles.go is generated from the table.
type Handle[T any] struct{ name string }

// Name returns the directive's name as users write it.
func (h Handle[T]) Name() string { return h.name }

// Str returns a directive's value as CONFIG GET shows it.
func (c *Config) Str[T any](h Handle[T]) string { return c.values[h.name] }

// Int returns the value of an Int, Octal or Bytes directive.
func (c *Config) Int(h Handle[int64]) int64 {
	base := 10
	if byName[h.name].Kind == Octal {
		base = 8
	}
	n, err := strconv.ParseInt(c.values[h.name], base, 64)
	if err != nil {
		panic("config: " + h.name + " is not a number") // Directive.parse has checked the value.
	}
	return n
}

// Bool returns the value of a yes|no directive.
func (c *Config) Bool(h Handle[bool]) bool { return c.values[h.name] == "yes" }

// Words returns the words of a directive.
func (c *Config) Words(h Handle[[]string]) []string { return strings.Fields(c.values[h.name]) }

// Given reports whether the user has set the directive, at the start or later.
func (c *Config) Given[T any](h Handle[T]) bool { return c.given[h.name] }

// OnChange registers f to be called when CONFIG SET changes the directive. By then, all directives of that CONFIG SET
// have their new values. If f returns an error, the whole change is rolled back.
func (c *Config) OnChange[T any](h Handle[T], f func(value string) error) {
	c.onChange[h.name] = append(c.onChange[h.name], f)
}

// OnAnyChange is like OnChange for each directive.
func (c *Config) OnAnyChange(f func(value string) error) {
	for i := range table {
		c.OnChange(Handle[any]{table[i].Name}, f)
	}
}

// Lookup is like Str for a name that is data, such as a name in a request or in the log. It returns "" for an unknown
// name. Code that names a directive uses its Handle.
func (c *Config) Lookup(name string) string {
	d := byName[name]
	if d == nil {
		return ""
	}
	return c.values[d.Name]
}
