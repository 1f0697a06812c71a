package access

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/laurocaetano/foxtail/resp/internal/address"
	"github.com/laurocaetano/foxtail/resp/textfile"
)

// ProfileVariable is the environment variable that selects a profile. It does not start with FOXTAIL_, because a node
// would take such a variable for a directive.
const ProfileVariable = "FOXTAILCLI_PROFILE"

// profileSettings maps the name of each line of a profile to the function that checks the line's value, and returns the
// value for the flag of the same name. The argument dir is the profile's directory. The flags --to and --from are
// missing on purpose: a forgotten variable must not choose the cluster that a command overwrites.
var profileSettings = map[string]func(value, dir string) (string, error){
	"addresses": addressesSetting, "user": textSetting, "tls": switchSetting, "timeout": timeoutSetting,
	"password-file": pathSetting, "cacert": pathSetting, "cert": pathSetting, "key": pathSetting,
	"backup-key": pathSetting,
}

// profile holds the settings of a profile, by name. It is nil if no profile is selected.
type profile map[string]string

// readProfile reads and checks a profile. No error quotes the file, because the user may have named a password file.
func readProfile(path string) (profile, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}

	p := profile{}
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if err := p.add(line, filepath.Dir(path)); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
	}

	if len(p) == 0 {
		return nil, fmt.Errorf("%s has no settings", path)
	}
	if (p["cert"] == "") != (p["key"] == "") {
		return nil, fmt.Errorf("%s: give both cert and key, or neither", path)
	}
	return p, nil
}

// add takes one line, whose value is the rest of the line without any surrounding quotes.
func (p profile) add(line, dir string) (err error) {
	name := strings.Fields(line)[0]
	value := strings.TrimSpace(line[len(name):])
	if last := len(value) - 1; last > 0 && value[0] == value[last] && (value[0] == '"' || value[0] == '\'') {
		value = value[1:last]
	}

	parse := profileSettings[name]
	switch {
	case parse == nil:
		return fmt.Errorf("the line must start with one of %s, and a space",
			strings.Join(slices.Sorted(maps.Keys(profileSettings)), ", "))
	case value == "":
		return fmt.Errorf("%s needs a value", name)
	case p[name] != "":
		return fmt.Errorf("%s is given twice", name)
	}
	if p[name], err = parse(value, dir); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func textSetting(value, _ string) (string, error) { return value, nil }

func pathSetting(value, dir string) (string, error) {
	if filepath.IsAbs(value) {
		return value, nil
	}
	return filepath.Join(dir, value), nil
}

func switchSetting(value, _ string) (string, error) {
	switch strings.ToLower(value) {
	case "yes", "true":
		return "true", nil
	case "no", "false":
		return "false", nil
	}
	return "", errors.New("give yes or no")
}

func timeoutSetting(value, _ string) (string, error) { return value, new(Flags).setTimeout(value) }

// addressesSetting returns a comma-separated list of HOST:PORT. It refuses URLs, because their user, TLS mode and
// database would apply to only some of the nodes.
func addressesSetting(value, _ string) (string, error) {
	var list []string
	for _, text := range strings.FieldsFunc(value, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		at, err := parseAddress(text)
		if err != nil || at.Host == "" || strings.ContainsAny(text, "/@?#") {
			return "", errors.New("give HOST or HOST:PORT for each node, separated by commas")
		}
		if !slices.Contains(list, at.String()) {
			list = append(list, at.String())
		}
	}
	if list == nil {
		return "", errors.New("give at least one address")
	}
	return strings.Join(list, ","), nil
}

// addresses returns the nodes of the profile.
func (p profile) addresses() (list []address.Address, err error) {
	for text := range strings.FieldsFuncSeq(p["addresses"], func(r rune) bool { return r == ',' }) {
		at, err := address.Parse(text)
		if err != nil {
			return nil, err
		}
		list = append(list, at)
	}
	return list, nil
}

// checkClearText returns a UsageError if the profile must not be used for a network connection without TLS. The author
// of a profile with a certificate and without a line tls expects encryption, and a warning would not keep the password
// off the network. The profile itself is valid, because it works with --tls or rediss://.
func (p profile) checkClearText() error {
	namesCertificate := p["cacert"] != "" || p["cert"] != ""
	if namesCertificate && p["tls"] == "" {
		return UsageError("the profile names a certificate, but does not turn TLS on: add the line tls yes to the " +
			"profile, or tls no to connect without encryption")
	}
	return nil
}

// passwordFileOf returns the profile's password file if that file belongs to user. The password of one user is never
// sent for another.
func (p profile) passwordFileOf(user string) string {
	if cmp.Or(user, "default") != cmp.Or(p["user"], "default") {
		return ""
	}
	return p["password-file"]
}

// profileFlag is the flag --profile, and the profile that the flag or the variable selects.
type profileFlag struct {
	path    string
	isGiven bool // an empty --profile turns the variable off
	// ignoresVariable, if set, reports whether a command with these positional arguments ignores the variable.
	ignoresVariable func(words []string) bool

	settings profile
}

const profileHelp = "`file` with the addresses and the defaults of the connection flags and --backup-key " +
	"(default: $" + ProfileVariable + ")"

// AddProfile registers --profile for a command that connects to no node, but has --backup-key. Flags.Add does so for
// all other commands.
func AddProfile(to *flag.FlagSet) { to.Var(new(profileFlag), "profile", profileHelp) }

// String implements flag.Value.
func (f *profileFlag) String() string { return f.path }

// Set implements flag.Value.
func (f *profileFlag) Set(path string) error {
	f.path = path
	f.isGiven = true
	return nil
}

// load reads the selected profile, if there is one.
func (f *profileFlag) load(words []string) (err error) {
	source := "--profile"
	if !f.isGiven && (f.ignoresVariable == nil || !f.ignoresVariable(words)) {
		source = ProfileVariable
		f.path = os.Getenv(ProfileVariable)
	}
	if f.path == "" {
		return nil
	}
	if f.settings, err = readProfile(f.path); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	return nil
}

// applyProfile gives the values of the selected profile to the flags that a parsed command line lacks. It sets the
// values directly, so that IsGiven stays false, and no command warns of a profile's setting that it does not use.
func applyProfile(flags *flag.FlagSet, words []string) error {
	registered := flags.Lookup("profile")
	if registered == nil {
		return nil
	}
	selected := registered.Value.(*profileFlag)
	if err := selected.load(words); err != nil {
		return err
	}

	// With a profile, --to must be given even if it has a default, because the default would send the profile's login
	// to a cluster that the user may not mean.
	if to := flags.Lookup("to"); to != nil && to.DefValue != "" && selected.path != "" && !IsGiven(flags, "to") {
		return errors.New("give --to, because a profile never chooses the cluster that a command changes")
	}

	for name, value := range selected.settings {
		if name == "password-file" { // The file is chosen later, because it depends on the user, whom a URL can name.
			continue
		}
		isOfKeyPair := name == "cert" || name == "key" // A flag for either file overrides both lines.
		isOverridden := IsGiven(flags, name) || isOfKeyPair && IsGiven(flags, "cert", "key")
		if target := flags.Lookup(name); target != nil && !isOverridden {
			if err := target.Value.Set(value); err != nil {
				return fmt.Errorf("%s: %s: %w", selected.path, name, err)
			}
		}
	}
	return nil
}

// IsGiven reports whether the command line itself has one of the named flags.
func IsGiven(flags *flag.FlagSet, names ...string) (isGiven bool) {
	flags.Visit(func(f *flag.Flag) { isGiven = isGiven || slices.Contains(names, f.Name) })
	return isGiven
}

// IgnoreProfileVariable makes the command ignore the variable if ignores returns true for the positional arguments.
// Call it before Arguments.
func (f *Flags) IgnoreProfileVariable(ignores func(words []string) bool) {
	f.profile.ignoresVariable = ignores
}

// Profile returns the path of the profile in use, or "".
func (f *Flags) Profile() string { return f.profile.path }

// ProfileLogin returns the profile's user, and whether the profile has that user's password and turns TLS on.
func (f *Flags) ProfileLogin() (user string, hasPassword, hasTLS bool) {
	p := f.profile.settings
	return p["user"], p["password-file"] != "", p["tls"] == "true"
}

// ProfileAddresses returns the comma-separated addresses of the profile, or "". Only a command that changes no data may
// use them.
func (f *Flags) ProfileAddresses() string { return f.profile.settings["addresses"] }

// passwordFileOf returns the file with the password of a user, or "" if the environment has the password.
func (f *Flags) passwordFileOf(user string) string {
	if f.passwordFile != "" || f.set != nil && IsGiven(f.set, "password-file") {
		return f.passwordFile
	}
	return f.profile.settings.passwordFileOf(user)
}
