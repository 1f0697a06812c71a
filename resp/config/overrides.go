package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// assignment is a line, variable or flag that has set a directive.
type assignment struct {
	source  source
	place   string // such as "foxtail.conf:3" or "flag --port"
	value   string
	isAdded bool // the value extends the previous assignment, as a second line of save does
}

// assignments lists the assignments of each subject in the order of reading. A subject is the name of a directive. If
// the directive has independent parts, the name of the part follows.
type assignments map[string][]assignment

// wordsPerPart lists the directives with independent parts. The first word of a part names its command or client class.
var wordsPerPart = map[string]int{RenameCommand.name: 2, ClientOutputBufferLimit.name: 4}

// add records an assignment of a directive. words are the arguments as the user has written them.
func (all assignments) add(name string, words []string, a assignment) {
	size, hasParts := wordsPerPart[name]
	if !hasParts {
		all[name] = append(all[name], a)
		return
	}

	for part := range slices.Chunk(strings.Fields(strings.Join(words, " ")), size) {
		subject := name + " " + strings.ToLower(part[0])
		value := strings.Join(part[1:], " ")
		all[subject] = append(all[subject], assignment{source: a.source, place: a.place, value: value})
	}
}

// remarkOnOverrides reports every assignment whose value has been replaced by another value.
func (l *loader) remarkOnOverrides() {
	for _, subject := range slices.Sorted(maps.Keys(l.assigned)) {
		list := l.assigned[subject]
		firstUsed := len(list) - 1
		for firstUsed > 0 && list[firstUsed].isAdded {
			firstUsed--
		}

		used := list[firstUsed]
		used.value = list[len(list)-1].value
		for _, ignored := range list[:firstUsed] {
			if ignored.value != used.value {
				l.remarkOnOverride(subject, ignored, used)
			}
		}
	}
}

func (l *loader) remarkOnOverride(subject string, ignored, used assignment) {
	attrs := []any{"ignored", ignored.describe(subject), "used", used.describe(subject)}

	// A default exists to be overridden, and scripts append flags to override their earlier flags.
	if ignored.source == fromDefault || ignored.source == fromFlags {
		l.logInfo(subject+" is overridden", attrs...)
		return
	}
	l.warn(subject+" is overridden", attrs...)
}

// describe returns the place of an assignment, with the value unless the value may be secret.
func (a assignment) describe(subject string) string {
	if mayBeSecret(subject + " " + a.value) {
		return a.place
	}
	return a.place + " (" + cmp.Or(a.value, "empty") + ")"
}
