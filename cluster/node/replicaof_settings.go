package node

import (
	"context"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/internal/primarysettings"
	"github.com/laurocaetano/foxtail/resp/source"
)

// settingsTimeMax is the timeout for fetching the primary's settings at the start of a replication connection.
const settingsTimeMax = 5 * time.Second

// askSettings fetches the primary's settings that affect the results of replicated commands. A failure is only
// recorded in l.settingsErr, because managed services deny CONFIG. The result is nil if the source is another shard.
func (l *sourceLink) askSettings(limit time.Duration) map[string]string {
	primary, isServer := l.source.(server)
	if !isServer {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.ctx, limit)
	defer cancel()
	reported, err := source.Settings(ctx, primary.Options, primarysettings.Names)
	l.settingsErr = err
	return reported
}

// noteSettings makes the current cluster-wide settings and feature level available to the goroutine that reads
// from the source. It runs on the event loop. Sharing the map is safe, because the map is never modified.
func (l *sourceLink) noteSettings() {
	settings, _ := l.f.machine.engine.Settings()
	l.settings.Store(settings)
	l.level.Store(int64(l.f.node.Level()))
}

// checkSettings stops replication if the primary's settings are no longer those of the cluster.
func (l *sourceLink) checkSettings(reported map[string]string) error {
	if err := primarysettings.Check(reported, l.settings.Load().(map[string]string)); err != nil {
		return l.fail(err)
	}
	return nil
}

// adoptedSettings converts the settings that the primary has reported into the cluster settings that a full
// synchronization stores. It returns nil if the source is another shard.
func (l *sourceLink) adoptedSettings(reported map[string]string) (map[string]string, error) {
	if _, isServer := l.source.(server); !isServer {
		return nil, nil
	}
	if l.settingsErr != nil {
		l.f.log.Warn("the Redis primary does not report its settings; set them here if they are not the defaults",
			"settings", primarysettings.Names, "error", l.settingsErr)
	} else if len(reported) > 0 {
		l.f.log.Info("adopting the settings of the Redis primary", "settings", reported)
	}
	return primarysettings.Adopt(reported)
}
