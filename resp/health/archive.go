package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

func archiveOf(n *Node) string { return n.Archive }

// archiveMissing finds leaders, voters and standbys without the archive that other nodes have, in any shard. A node
// that has not replied is not judged.
func archiveMissing(v *view) (found []finding) {
	destination, by := v.firstReported(archiveOf)
	if by == nil {
		return nil
	}

	for _, shard := range shardViews(v.nodes, v.groups) {
		lacking := shard.where(func(n *Node) bool {
			if !n.ArchiveEnabled.Is(false) {
				return false
			}
			// A joining node counts too, because the node is going to be promoted to voter.
			return n.Voter || n.Role == "leader" || n.Joins || n.IsStandby()
		})
		if len(lacking) == 0 {
			continue
		}

		f := finding{
			Kind: "archive-missing", Nodes: ids(lacking),
			Headline: "The archive is not configured on " + names(lacking),
			Detail:   "Only the leader archives, so archiving stops when a node without the archive is elected.",
		}
		if !slices.ContainsFunc(lacking, func(n *Node) bool { return !n.IsStandby() }) {
			f.Detail = "Only the leader archives, so archiving would stop at a switchover or a failover."
		}

		if i := slices.IndexFunc(lacking, func(n *Node) bool { return n.Role == "leader" }); i >= 0 {
			f.Detail = "The archive is not being updated, because " + lacking[i].Name + " is the leader."
		}

		shardDestination, _ := shard.firstReported(archiveOf)
		if isOneOfSeveral := shard.shard != ""; isOneOfSeveral && shardDestination == "" {
			f.Headline = "The archive is not configured on shard " + shard.shard
			f.Detail = "A restore needs the archive of every shard."
		}
		f.Steps = v.reconfigure("Give "+names(lacking)+" the directive archive "+
			launch.Quote(cmp.Or(shardDestination, destination))+", and any archive-key-file and archive-keep of the "+
			"other nodes", lacking)
		found = append(found, f)
	}
	return found
}

// reconfigure returns the step for a change of directives that needs a restart of the nodes, if that is safe.
func (v *view) reconfigure(change string, nodes []*Node) []Step {
	if slices.ContainsFunc(nodes, v.mustKeepRunning) {
		return nil
	}
	return []Step{step(FixConfig, change+". Restart one changed node at a time, while all others are up", "", nodes...)}
}

// mustKeepRunning reports whether n is an in-memory voter whose shard has no voter to spare.
func (v *view) mustKeepRunning(n *Node) bool {
	voters := v.where(func(o *Node) bool { return o.Voter && o.Shard == n.Shard })
	return n.mode() == inMemory && n.Voter && len(voters) < tolerantVoters
}

// archiveKeyDiffers finds nodes that would write to one destination with different keys. The destination decides which
// of the keys is right, so the finding lists all of them.
func archiveKeyDiffers(v *view) []finding {
	archivers := v.where(func(n *Node) bool { return n.Archive != "" })
	differing := slices.DeleteFunc(slices.Clone(archivers), func(n *Node) bool {
		return !slices.ContainsFunc(archivers, func(other *Node) bool {
			return other.Archive == n.Archive && other.ArchiveKey != n.ArchiveKey
		})
	})
	if len(differing) == 0 {
		return nil
	}

	var keys []string
	for _, n := range differing {
		keys = append(keys, n.Name+" has "+cmp.Or(n.ArchiveKey, "no key"))
	}
	return []finding{{
		Kind: "archive-key-differs", Nodes: ids(differing),
		Headline: "The nodes have different keys for the archive",
		Detail: strings.Join(keys, ", ") + ". One destination has one key, so archiving stops when a node with " +
			"another key is elected.",
		Steps: v.reconfigure("Give every node the archive-key-file with the key whose ID is in the names of the "+
			"archive's files, and keep a copy of each replaced file", differing),
	}}
}

// archiveKeyGone finds nodes whose key file no longer has the key that they use, with one finding for each key. No step
// restarts a node or replaces a file, because the node's memory and the file may each hold the last copy of a key.
func archiveKeyGone(v *view) (found []finding) {
	gone := v.where(func(n *Node) bool { return n.ArchiveKeyError != "" })
	for _, nodes := range alike(gone, func(n *Node) string { return n.ArchiveKey }) {
		first := nodes[0]
		found = append(found, finding{
			Kind: "archive-key-gone", Nodes: ids(nodes),
			Headline: "The archive's key is no longer in the key file of " + names(nodes),
			Detail: "The archive is encrypted with the key " + first.ArchiveKey + ", which a restart would remove " +
				"from the memory, so do not restart " + names(nodes) + " yet. The reason at " + first.Name + ": " +
				first.ArchiveKeyError + ".",
			Steps: []Step{
				step(FixConfig, "Add the key as the first line of the archive-key-file, keep the other lines, and let "+
					"the node read the file. Look for the key in your copy of the secrets, on the other nodes, and "+
					"beside the file, with a suffix such as .~1~. On a node, this command tests a KEY_FILE",
					"foxtail check --backup-key "+shellVariable("KEY_FILE")+" "+launch.Quote(first.Archive), nodes...),
				backupStep("If no copy of the key exists, nobody can restore the archive. Before you give all nodes "+
					"a new key and a new destination, save the data", first),
			},
		})
	}
	return found
}

// backupStep returns the step that takes a backup through a node. The text ends where the destination follows.
func backupStep(text string, n *Node) Step {
	text += " in the directory that you set as BACKUP_DIR"
	if n.ArchiveKey != "" {
		text += ", with the key in KEY_FILE"
	}
	return step(Backup, text, "foxtail backup --from "+launch.Quote(n.Address)+" "+backupFlags(n))
}

// backupFlags returns the arguments that name the backup of backupStep. A cluster that encrypts its archive must not
// get a plain backup.
func backupFlags(n *Node) string {
	if n.ArchiveKey != "" {
		return "--backup-key " + shellVariable("KEY_FILE") + " " + shellVariable("BACKUP_DIR")
	}
	return shellVariable("BACKUP_DIR")
}

// archiveLagSecondsMax is the lag in seconds from which an archive without an error is reported. A first snapshot takes
// time.
const archiveLagSecondsMax = 300

// archiveStale finds an archive that has an error, or that lags because its destination hangs or is too slow. The
// leaders of all shards share one finding, because a fault of the destination concerns all of them.
func archiveStale(v *view) []finding {
	lag := func(n *Node) int64 { return n.ArchiveLagSeconds.Value }
	nodes := v.where(func(n *Node) bool { return n.ArchiveLastError != "" })
	if len(nodes) == 0 {
		nodes = v.where(func(n *Node) bool { return lag(n) >= archiveLagSecondsMax })
	}
	if len(nodes) == 0 {
		return nil
	}

	worst := slices.MaxFunc(nodes, func(a, b *Node) int { return cmp.Compare(lag(a), lag(b)) })
	seconds := max(lag(worst), 1)
	f := finding{
		Kind: "archive-behind", Headline: "The archive is " + timeText(seconds*1000) + " behind", Seconds: seconds,
		Detail: "The destination " + worst.Archive + " is slow or hangs, or the snapshot is large.", Nodes: ids(nodes),
	}
	if worst.ArchiveLastError != "" {
		f.Kind = "archive-failed"
		f.Headline = "The archive has an error"
		f.Detail = "The destination " + worst.Archive + " has not been updated for " + timeText(seconds*1000) +
			", so later changes are not archived. " + worst.Name + " retries until this error is fixed: " +
			worst.ArchiveLastError + "."
		if isDirectory := !strings.HasPrefix(worst.Archive, "s3://"); isDirectory {
			f.Steps = []Step{step(CheckDisk, "On "+names(nodes)+", make sure that the directory "+worst.Archive+
				" is mounted, has free space, and is writable for the user that runs Foxtail. Archiving resumes "+
				"within a minute", "", nodes...)}
		}
	}
	f.Steps = append(f.Steps, backupStep("Until the archive has caught up, keep a backup elsewhere,", worst))
	return []finding{f}
}

// lastBackup returns a sentence with the age of the last backup, or nothing if no node knows of a backup.
func lastBackup(v *view) string {
	running := v.where(func(n *Node) bool { return n.State == Up })
	seconds := minSeconds(running, func(n *Node) figure { return n.BackupAgeSeconds })
	if seconds == 0 {
		return ""
	}
	return "The last backup was taken " + timeText(seconds*1000) + " ago."
}
