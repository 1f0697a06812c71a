// Package primarysettings keeps a cluster's settings equal to those of the Redis primary that it replicates.
//
// Redis passes on some commands as its clients sent them, although their effect depends on its configuration: BF.ADD
// creates a filter with the bf-* defaults, and XADD creates a stream with the stream-idmp-* limits. A replica with
// other values silently gets other data. The cluster therefore adopts the primary's values with each full
// synchronization (Adopt). Redis does not replicate CONFIG SET, so the values are compared again whenever the stream
// resumes, and before the cutover (Check).
package primarysettings

import (
	"cmp"
	"fmt"

	"github.com/laurocaetano/foxtail/resp/config"
)

// Names are the directives that change the effect of a replicated command.
var Names = []string{
	"bf-error-rate", "bf-initial-size", "bf-expansion-factor", "stream-idmp-duration", "stream-idmp-maxsize",
}

// reportedPrefix marks the replicated settings that record what the primary has reported; they are empty for a
// directive that the primary has not reported. The commands of Bloom filters read these settings, to tell whether the
// primary must have had the same error.
const reportedPrefix = "primary:"

// parse returns the reported values in the form that the cluster stores.
func parse(reported map[string]string) (map[string]string, error) {
	var pairs []config.Pair
	for _, name := range Names {
		if value, ok := reported[name]; ok {
			pairs = append(pairs, config.Pair{Name: name, Value: value})
		}
	}
	_, values, err := config.New().Split(pairs)
	if err != nil {
		return nil, fmt.Errorf("the cluster cannot adopt a setting of the primary: %w", err)
	}
	return values, nil
}

// Adopt returns the replicated settings that a full synchronization stores, given the values that the primary has
// reported. The error names a value that Foxtail does not support.
func Adopt(reported map[string]string) (map[string]string, error) {
	values, err := parse(reported)
	if err != nil {
		return nil, err
	}
	for _, name := range Names {
		values[reportedPrefix+name] = values[name]
	}
	return values, nil
}

// Check returns an error if a value that the primary has reported differs from the cluster's replicated settings.
func Check(reported, settings map[string]string) error {
	values, err := parse(reported)
	if err != nil {
		return err
	}
	defaults := config.New()
	for _, name := range Names {
		here := cmp.Or(settings[name], defaults.Str(name))
		if there, ok := values[name]; ok && there != here {
			return fmt.Errorf("%s is %s at the primary and %s here, so replicated commands may have had other "+
				"effects; a new full synchronization adopts the primary's value", name, there, here)
		}
	}
	return nil
}
