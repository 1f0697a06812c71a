package config

// Parse returns the configuration that a file with the given text would produce on another machine. Errors name path
// and the line. Unlike Load, Parse reads neither the environment nor a data directory.
func Parse(path, text string) (*Config, error) {
	return load([]string{path}, nil, New(), []byte(text+"\n"))
}
