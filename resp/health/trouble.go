package health

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
)

// finders each look for one trouble. The order is that of troubles of the same level.
var finders = []func(*view) []Trouble{
	cantJoin, noMajority, noLeader, filesGone, stateDiffers, diskFull, memoryFull, nodeDown, behind, silent, mayLack,
	hasOther, stopping, twoVotes, joining, cutOff,
	diskNearlyFull, diskSlow, memoryNearlyFull, machineFull, snapshotFailed, archiveFailed, clientsNearlyFull, sourceLost, sameZone,
}

// whatIsSafe says what has become of the data while most nodes are missing. They are taken to be like those here.
func whatIsSafe(here []*Node) string {
	if len(here) == 0 { // a whole shard is missing, and may have had its data in memory
		return "What they have on their disks is safe."
	}
	weakest := syncsAlways
	for _, n := range here {
		weakest = min(weakest, n.mode())
	}
	switch weakest {
	case syncsAlways:
		return "Acknowledged writes are safe."
	case inMemory:
		return "The data is in memory only: do not stop " + either(here) + ". If the others have ended, a start " +
			"does not bring them back: RAFT RECOVER goes on with what is here."
	}
	return "Acknowledged writes are safe, but for the last ones if those machines have lost their power."
}

// least returns the smallest value of a field in seconds, and 0 if no node has it.
func least(nodes []*Node, field string) (seconds int64) {
	for _, n := range nodes {
		if s := n.Int(field); n.Fields[field] != "" && (seconds == 0 || s < seconds) {
			seconds = max(s, 1)
		}
	}
	return seconds
}

func either(nodes []*Node) string {
	if len(nodes) == 1 {
		return nodes[0].Name
	}
	return strings.Replace(names(nodes), " and ", " or ", 1)
}

// electionSeconds is how long a cluster may be without a leader before it is a trouble: most elections take less
// than one.
const electionSeconds = 3

func noLeader(v *view) []Trouble {
	up := v.where(func(n *Node) bool { return n.State == Up && n.Fields["raft_leader"] == "" })
	if v.voters == 0 || v.up < v.needed || len(up) == 0 || len(up) < len(v.where(func(n *Node) bool { return n.State == Up })) {
		return nil
	}
	seconds := least(up, "leader_seconds")
	if seconds > 0 && seconds < electionSeconds {
		return nil
	}
	t := Trouble{
		Kind: "no-leader", Level: Failure, Headline: "Reads and writes wait for a leader", Seconds: seconds, Nodes: ids(up),
		Detail: "Enough nodes are up, but they don't agree on a leader. Can they reach each other?",
	}
	if other := v.where(func(n *Node) bool { return n.Address != v.host }); len(other) > 0 {
		t.Steps = []Step{{Text: "On another node, look at its log, and whether it reaches the others:", Command: cli(other[0].Address, "RAFT INFO 'raft_peer*'")}}
	}
	return []Trouble{t}
}

// cutOff finds nodes that take part, but have no link to another one that does.
func cutOff(v *view) (found []Trouble) {
	for i := range v.nodes {
		for j := range v.nodes[:i] {
			a, b := &v.nodes[j], &v.nodes[i]
			if a.State != Up || b.State != Up || !lacks(a, b) && !lacks(b, a) {
				continue
			}
			t := Trouble{
				Kind: "cut-off", Level: Warning, Headline: fmt.Sprintf("%s and %s can't reach each other", a.Name, b.Name), Nodes: []string{a.ID, b.ID},
				Detail: "Other nodes reach both, so that reads and writes go on.",
			}
			if why := a.Fields["trouble"] + b.Fields["trouble"]; why != "" {
				t.Detail += " The reason: " + why + "."
			}
			t.Steps = []Step{{Text: "On " + a.Name + ", see what it says of the link:", Command: cli(a.Address, "RAFT INFO 'raft_peer*'")}}
			found = append(found, t)
		}
	}
	return found
}

func lacks(n, other *Node) bool {
	for addr := range strings.SplitSeq(n.Fields["unreached"], ",") {
		if addr == other.Address {
			return true
		}
	}
	return false
}

func stateDiffers(v *view) []Trouble {
	differ := v.where(v.differs)
	if len(differ) == 0 {
		return nil
	}
	return []Trouble{{
		Kind: "state-differs", Level: Warning, Headline: names(differ) + " stopped: " + verb(differ, "its", "their") + " data differed", Nodes: ids(differ),
		Detail: "The other nodes agree, and serve. Please keep a copy of the directory, and report this: it is a fault of a disk, of memory or of Foxtail.",
		Steps:  []Step{v.refill("On "+names(differ)+", let the others fill it anew", differ[0])},
	}}
}

// differs reports whether the others have found other data on a node than on themselves.
func (v *view) differs(n *Node) bool {
	return len(v.where(func(other *Node) bool { return strings.Contains(other.Fields["raft_state_differs"], n.ID) })) > 0
}

func diskFull(v *view) []Trouble {
	full := v.where(func(n *Node) bool { return n.diskFull() })
	if len(full) == 0 {
		return nil
	}
	t := Trouble{
		Kind: "disk-full", Level: Failure, Seconds: least(full, "disk_full_seconds"), Nodes: ids(full),
		Headline: names(full) + " can't serve: " + verb(full, "its disk is", "their disks are") + " full",
		Detail:   "Clients there get -NOSPACE for writes, and soon -MASTERDOWN for reads. The other nodes take both. It goes on by itself when there is room.",
		Steps:    []Step{{Text: "On " + names(full) + ", see what fills the disk:", Command: "du -xh / | sort -h | tail"}},
	}
	if voters := v.where(func(n *Node) bool { return n.Voter && n.State != Down && !n.diskFull() }); len(voters) < v.needed {
		t.Headline = "Writes have stopped: " + verb(full, "a disk is", "disks are") + " full"
		t.Detail = fmt.Sprintf("It concerns %s, and %d nodes of %d must take each write. Clients get -NOSPACE. It goes on by itself when there is room.", names(full), v.needed, v.voters)
	}
	return []Trouble{t}
}

// roomMin is the least free space: for two segments of the log.
const roomMin = 128 << 20

func diskNearlyFull(v *view) (found []Trouble) {
	for _, n := range v.where(func(n *Node) bool {
		return n.Fields["aof_enabled"] == "1" && n.Fields["raft_disk_free_bytes"] != "" && !n.diskFull() &&
			n.Int("raft_disk_free_bytes") < roomMin+n.Int("used_memory_dataset")
	}) {
		found = append(found, Trouble{
			Kind: "disk-nearly-full", Level: Warning, Headline: "The disk of " + n.Name + " is nearly full", Nodes: []string{n.ID},
			Detail: fmt.Sprintf("%s are free, and the next snapshot may need %s. When the disk is full, the node refuses writes.", Bytes(n.Int("raft_disk_free_bytes")), Bytes(roomMin+n.Int("used_memory_dataset"))),
			Steps:  []Step{{Text: "On " + n.Name + ", see what fills the disk:", Command: "du -xh / | sort -h | tail"}},
		})
	}
	return found
}

func diskSlow(v *view) []Trouble {
	slow := v.where(func(n *Node) bool { return n.Fields["raft_disk_slow"] == "1" })
	if len(slow) == 0 {
		return nil
	}
	worst := slices.MaxFunc(slow, func(a, b *Node) int { return cmp.Compare(a.Int("raft_fsync_mean_usec"), b.Int("raft_fsync_mean_usec")) })
	return []Trouble{{
		Kind: "disk-slow", Level: Warning, Headline: verb(slow, "The disk of ", "The disks of ") + names(slow) + verb(slow, " is slow", " are slow"), Nodes: ids(slow),
		Detail: fmt.Sprintf("A sync takes %.0f ms at %s. Writes wait for a majority of the disks; if one is much quicker, its node becomes the leader by itself.", float64(worst.Int("raft_fsync_mean_usec"))/1000, worst.Name),
		Steps:  []Step{{Text: "On " + worst.Name + ", see what keeps the disk busy:", Command: "iostat -x 1"}},
	}}
}

// nearly reports whether most of a limit is used: nine tenths.
func nearly(used, limit int64) bool { return limit > 0 && used >= limit/10*9 }

// limitOfMemory returns what helps against a full memory.
func (v *view) limitOfMemory() (steps []Step) {
	return []Step{
		{Text: "If the machines and containers have more, raise the limit for all nodes:", Command: cli(v.host, fmt.Sprintf("CONFIG SET maxmemory %dmb", max(v.limit()/2*3>>20, 1)))},
		{Text: "If it is a cache, let old keys go:", Command: cli(v.host, "CONFIG SET maxmemory-policy allkeys-lru")},
		{Text: "See which keys are big:", Command: cli(v.host, "--memkeys")},
	}
}

// limit is the smallest limit of memory.
func (v *view) limit() (limit int64) {
	for i := range v.nodes {
		if max := v.nodes[i].Int("maxmemory"); max > 0 && (limit == 0 || max < limit) {
			limit = max
		}
	}
	return limit
}

func memoryFull(v *view) []Trouble {
	full := v.where(func(n *Node) bool { return n.Fields["memory_full"] == "1" })
	if len(full) == 0 {
		return nil
	}
	detail := "Writes that need memory get -OOM. Reads and deletions go on."
	if full[0].Fields["maxmemory_policy"] != "noeviction" {
		detail += " No key may go: the policy " + full[0].Fields["maxmemory_policy"] + " finds none."
	}
	return []Trouble{{Kind: "memory-full", Level: Failure, Headline: "Writes are refused: memory is full", Detail: detail, Seconds: least(full, "memory_full_seconds"), Nodes: ids(full), Steps: v.limitOfMemory()}}
}

func memoryNearlyFull(v *view) []Trouble {
	near := v.where(func(n *Node) bool {
		return n.Fields["maxmemory_policy"] == "noeviction" && n.Fields["memory_full"] == "0" && nearly(n.Int("memory_counted"), n.Int("maxmemory"))
	})
	if len(near) == 0 || len(memoryFull(v)) > 0 {
		return nil
	}
	return []Trouble{{
		Kind: "memory-nearly-full", Level: Warning, Headline: fmt.Sprintf("Memory is at %d %% of its limit", near[0].Int("memory_counted")*100/near[0].Int("maxmemory")),
		Detail: "At the limit, writes that need memory get -OOM.", Nodes: ids(near), Steps: v.limitOfMemory(),
	}}
}

func machineFull(v *view) (found []Trouble) {
	for i := range v.nodes {
		n := &v.nodes[i]
		limit, of := n.Int("total_system_memory"), "machine"
		if c := n.Int("container_memory"); c > 0 && c < limit {
			limit, of = c, "container"
		}
		if !nearly(n.Int("used_memory_rss"), limit) {
			continue
		}
		found = append(found, Trouble{
			Kind: "machine-full", Level: Warning, Headline: fmt.Sprintf("The %s of %s is short of memory", of, n.Name), Nodes: []string{n.ID},
			Detail: fmt.Sprintf("The node takes %s of %s. The system may kill it.", Bytes(n.Int("used_memory_rss")), Bytes(limit)),
			Steps:  []Step{{Text: "On " + n.Name + ", see what takes memory:", Command: "ps aux --sort -rss | head"}},
		})
	}
	return found
}

func snapshotFailed(v *view) (found []Trouble) {
	for _, n := range v.where(func(n *Node) bool { return n.Fields["rdb_last_bgsave_status"] == "err" }) {
		found = append(found, Trouble{
			Kind: "snapshot-failed", Level: Warning, Headline: n.Name + " can't write a snapshot", Nodes: []string{n.ID},
			Detail: "Its log grows until it can. The node's log has the reason.",
			Steps:  []Step{{Text: "On " + n.Name + ", see whether there is room:", Command: "df -h"}, {Text: "Then try again:", Command: cli(n.Address, "RAFT SNAPSHOT NOW")}},
		})
	}
	return found
}

func archiveFailed(v *view) (found []Trouble) {
	for _, n := range v.where(func(n *Node) bool { return n.Fields["archive_last_error"] != "" }) {
		found = append(found, Trouble{
			Kind: "archive-failed", Level: Warning, Headline: "The archive does not get what is written", Nodes: []string{n.ID},
			Detail: "It goes on by itself where it was, once the reason is gone: " + n.Fields["archive_last_error"] + ".",
			Steps:  []Step{{Text: "Until then, make a backup elsewhere:", Command: "foxtail backup --from " + n.Address + " DIR"}},
		})
	}
	return found
}

func clientsNearlyFull(v *view) (found []Trouble) {
	for _, n := range v.where(func(n *Node) bool { return nearly(n.Int("connected_clients"), n.Int("maxclients")) }) {
		found = append(found, Trouble{
			Kind: "clients-nearly-full", Level: Warning, Headline: n.Name + " has nearly all the connections it takes", Nodes: []string{n.ID},
			Detail: fmt.Sprintf("It has %d of %d. Further ones are refused.", n.Int("connected_clients"), n.Int("maxclients")),
			Steps:  []Step{{Text: "Allow more, there:", Command: cli(n.Address, fmt.Sprintf("CONFIG SET maxclients %d", 2*n.Int("maxclients")))}},
		})
	}
	return found
}

// sourceLost finds a cluster that can't reach the server that it follows by REPLICAOF.
func sourceLost(v *view) []Trouble {
	nodes := v.where(func(n *Node) bool {
		return n.Fields["master_link_status"] == "down" && n.Fields["master_link_error"] != ""
	})
	if len(nodes) == 0 {
		return nil
	}
	f := nodes[0].Fields
	return []Trouble{{
		Kind: "source-lost", Level: Warning, Headline: "The cluster can't follow " + net.JoinHostPort(f["master_host"], f["master_port"]), Nodes: ids(nodes),
		Detail: "Reads go on with the data from before, and writes get -READONLY. The reason: " + f["master_link_error"] + ".",
		Steps: []Step{
			{Text: "If replication does not resume once the reason is gone, replace this cluster's data by a new copy:",
				Command: cli(v.host, "REPLICAOF "+f["master_host"]+" "+f["master_port"])},
			{Text: "To go on without that server, and take writes:", Command: cli(v.host, "REPLICAOF NO WAIT")},
		},
	}}
}

// Bytes returns a size for people, such as "850 MB" or "1.5 GB".
func Bytes(n int64) string {
	size, units := float64(n), []string{"bytes", "KB", "MB", "GB", "TB"}
	i := 0
	for ; size >= 1024 && i < len(units)-1; i++ {
		size /= 1024
	}
	if size < 10 && i > 0 {
		return fmt.Sprintf("%.1f %s", size, units[i])
	}
	return fmt.Sprintf("%.0f %s", size, units[i])
}

// sameZone is for clusters in several zones, where the loss of one would stop a shard.
func sameZone(v *view) []Trouble {
	in := map[string][]*Node{}
	for i := range v.nodes {
		n := &v.nodes[i]
		if zone := n.Fields["availability_zone"]; zone != "" && n.Voter {
			in[zone] = append(in[zone], n)
		}
	}
	for _, zone := range slices.Sorted(maps.Keys(in)) {
		if nodes := in[zone]; len(in) > 1 && v.voters-len(nodes) < v.needed {
			last := nodes[len(nodes)-1]
			text := "Start a node with --join in a zone that has none yet. Then remove " + last.Name + ":"
			return []Trouble{{
				Kind: "same-zone", Level: Warning, Headline: fmt.Sprintf("Zone %s has %d of %d votes", zone, len(nodes), v.voters),
				Detail: "If the zone fails, reads and writes stop.", Nodes: ids(nodes),
				Steps: []Step{{text, cli(v.host, "RAFT SERVER REMOVE "+last.ID)}},
			}}
		}
	}
	return nil
}
