package engine

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// The cluster-wide configuration is a set of lines, each of which is a setting or a user.
const (
	// ConfigureLevel is the first feature level with BatchWriter.Configure and with a history of the lines.
	ConfigureLevel = core.ConfigureLevel
	// HiddenCommandsLevel is the first feature level at which scripts obey script-hidden-commands.
	HiddenCommandsLevel = feature.ScriptsObeyRenames
	// UserLine precedes the name of a user in the name of its line. The value of that line is ACLUser.Describe, or
	// empty if the user does not exist.
	UserLine = core.UserLine
	// StartupSetting names the setting in which the starting nodes keep their notes. The setting is no directive.
	StartupSetting = core.StartupSetting
)

// LinePosition returns the present position in the history of the lines, for IsStaleLine.
func LinePosition(e *Engine) uint64 { return core.LinePosition(e) }

// IsStaleLine reports whether a file must not give a line this value: the line has lost the value since a result of
// LinePosition, or the value would return a password to a user from whom a command has taken it.
func IsStaleLine(e *Engine, name, value string, since uint64) bool {
	return core.IsStaleLine(e, name, value, since)
}

// FormerDefinitions returns the lines, without passwords, that cover all permissions which the named user has lost
// since a result of LinePosition. isComplete is false if the user may have lost other permissions too.
func FormerDefinitions(e *Engine, name string, since uint64) (lines []string, isComplete bool) {
	return core.FormerDefinitions(e, name, since)
}
