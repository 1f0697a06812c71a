package resp

import (
	"cmp"
	"encoding/binary"
	"flag"
	"math"
	osexec "os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

var differServer = flag.String("differ-server", "",
	"the Redis or Valkey that random commands are compared with; default: redis-server or valkey-server on PATH")

// startDifferServer starts the server that the flag names, or skips the test if there is none at all.
func startDifferServer(t *testing.T) *oracle {
	t.Helper()
	if *differServer != "" {
		return startOracleAt(t, *differServer)
	}
	for _, name := range []string{"redis-server", "valkey-server"} {
		if path, err := osexec.LookPath(name); err == nil {
			return startOracleAt(t, path)
		}
	}
	t.Skip("neither redis-server nor valkey-server is installed")
	return nil
}

// product is which server an oracle is, and so which commands and options it can be asked for.
type product struct {
	valkey  bool
	foxtail bool // it must agree on every command
	version int  // 704 for 7.4
	oracle  *oracle
	docs    map[string]string // replies of COMMAND DOCS, in upper case
	arities map[string]int
}

var productVersion = regexp.MustCompile(`(redis|valkey)_version:(\d+)\.(\d+)`)

func productOf(o *oracle) *product {
	p := &product{oracle: o, docs: map[string]string{}, arities: map[string]int{}}
	for _, m := range productVersion.FindAllStringSubmatch(o.do("INFO", "server"), -1) { // Valkey has both
		major, _ := strconv.Atoi(m[2]) // the pattern has digits only
		minor, _ := strconv.Atoi(m[3])
		p.valkey = m[1] == "valkey"
		p.version = major*100 + minor
	}
	return p
}

// is70 reports whether it is a Redis before 7.2, whose replies differ most.
func (p *product) is70() bool { return p.version < 702 }

// countsTrimmed reports whether its groups count the entries that were trimmed before they were read.
func (p *product) countsTrimmed() bool { return p.isRedisFrom(800) }

// isRedisFrom reports whether it is a Redis of a version, or of a later one.
func (p *product) isRedisFrom(version int) bool { return !p.valkey && p.version >= version }

// documents reports whether COMMAND DOCS of a command has a word.
func (p *product) documents(c *engine.Command, word string) bool {
	if _, asked := p.docs[c.Name]; !asked {
		p.docs[c.Name] = strings.ToUpper(p.oracle.do("COMMAND", "DOCS", c.Name))
	}
	return strings.Contains(p.docs[c.Name], "\n"+strings.ToUpper(word)+"\r")
}

// has reports whether the server has a command. Those from before 1.0 are Foxtail's own.
func (p *product) has(c *engine.Command) bool { return c.Doc().Since >= "1" && p.documents(c, c.Name) }

// takes reports whether the server has an argument of a command. A choice needs one that it has.
func (p *product) takes(c *engine.Command, a engine.Arg) bool {
	switch {
	case a.Token != "":
		return p.documents(c, a.Token)
	case a.Type == "oneof":
		return slices.ContainsFunc(a.Args, func(a engine.Arg) bool { return p.takes(c, a) })
	case a.Type == "block":
		return p.takes(c, a.Args[0])
	}
	return true
}

// restores reports whether the server reads the version of a payload of Foxtail's DUMP.
func (p *product) restores(payload string) bool {
	switch payload[len(payload)-10] {
	case 11:
		return !p.is70()
	case 12:
		return p.isRedisFrom(704)
	}
	return true
}

// hasAny reports whether one of some options is among words.
func hasAny(words []string, options ...string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return after(words, option) > 0 })
}

// after returns the position after a word in any case; 0 if it is not there.
func after(words []string, word string) int {
	return 1 + slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, word) })
}

// rowOf returns the row of a command or a subcommand, or nil.
func rowOf(words []string) *engine.Command {
	c := engine.Lookup([]byte(words[0]))
	if c != nil && c.Sub != nil && len(words) > 1 {
		return engine.LookupSub(c, []byte(words[1]))
	}
	return c
}

func fitsArity(words []string) bool {
	c := rowOf(words)
	return c != nil && c.ArityOK(len(words))
}

// takesNumberOf reports whether the server's arity of a command allows so many words.
func (p *product) takesNumberOf(c *engine.Command, words int) bool {
	if _, asked := p.arities[c.Name]; !asked {
		if info, _ := parseReply(p.oracle.do("COMMAND", "INFO", c.Name)); len(info.sub[0].sub) > 1 {
			p.arities[c.Name], _ = strconv.Atoi(info.sub[0].sub[1].text) // it is an integer reply
		}
	}
	return (&engine.Command{Arity: p.arities[c.Name]}).ArityOK(words)
}

// disagreesOn reports whether servers answer a command differently, and Foxtail follows another one than this.
func (p *product) disagreesOn(w []string) bool {
	c := rowOf(w)
	if c == nil || p.foxtail {
		return false
	}
	if p.takesNumberOf(c, len(w)) != c.ArityOK(len(w)) { // for an option that only one of the two has
		return true
	}
	word := func(name string) string { // the value of an option
		if at := after(w, name); at > 0 && at < len(w) {
			return w[at]
		}
		return ""
	}
	switch name := c.Name; {
	case hasAny(w, "0x10", " 1") && c.Doc().Group == "sorted-set": // no scores in 8.0, nor in Valkey 8
		return p.version >= 800 && !p.isRedisFrom(808)
	case slices.Contains(w, "9223372036854775807") && c.Doc().Group == "hash" && errorsDiffer(c):
		return p.valkey // its fields live longer
	case hasAny(w, "ENTRIESREAD", "ENTRIESADDED"): // 8.0 does not lower entries-read to entries-added
		return p.countsTrimmed() && !p.isRedisFrom(802)
	case name == "bitcount" && len(w) == 3: // without an end, as Valkey has it
		return !p.valkey
	case name == "bitcount" && len(w) > 3: // 7.0 looks at the key before the range
		return p.is70() && !bitRange.MatchString(strings.Join(w[2:], " "))
	case name == "bitpos" && len(w) > 3:
		return p.is70() && !bitRange.MatchString(strings.Join(w[3:], " "))
	case strings.HasPrefix(name, "zr") && strings.HasPrefix(word("LIMIT"), "-"): // 7.4 counts it from the end
		return !p.is70() && !p.isRedisFrom(808)
	case name == "lrem" && hasAny(w, "-9223372036854775808"): // later ones refuse it
		return p.isRedisFrom(802)
	case name == "vadd" && hasAny(w, "FP32"): // Redis stores an infinite norm, and such a DUMP is refused here
		return overflowsNorm(word("FP32"))
	case name == "scan": // Valkey refuses an unknown type, where Redis finds no key
		return p.valkey && word("TYPE") == "x"
	case name == "getex" || name == "hsetex": // which comes first, the time or the key?
		time := cmp.Or(word("EX"), word("PX"), word("EXAT"), word("PXAT"))
		return p.valkey && hasAny(w, "EX", "PX", "EXAT", "PXAT") && !saneTime.MatchString(time)
	case name == "sort" || name == "sort_ro": // an empty element is 0 here, and no number for the newest servers
		return p.version > 800 && !hasAny(w[min(2, len(w)):], "ALPHA")
	case hasAny(w, "IFDEQ", "IFDNE"): // and before the digest
		return len(cmp.Or(word("IFDEQ"), word("IFDNE"))) != 16
	}
	return false
}

// overflowsNorm reports whether the sum of the squares of a vector may exceed the range of a float32.
func overflowsNorm(vector string) bool {
	for b := []byte(vector); len(b) >= 4; b = b[4:] {
		if f := math.Float32frombits(binary.LittleEndian.Uint32(b)); !(math.Abs(float64(f)) < 1e17) {
			return true
		}
	}
	return false
}

var (
	bitRange = regexp.MustCompile(`^(?i)(0|-?[1-9]\d{0,9})( (0|-?[1-9]\d{0,9})( bit| byte)?)?$`)
	saneTime = regexp.MustCompile(`^[1-9]\d{0,14}$`)
)
