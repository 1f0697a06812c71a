package resp

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// FT.CONFIG is the legacy interface to the search-* directives, which it knows under different names.

// searchOption is an option of FT.CONFIG. It is either an alias for a configuration directive or a constant with the
// value in fixed.
type searchOption struct{ name, directive, fixed string }

var searchOptions = []searchOption{
	{name: "MINPREFIX", directive: "search-min-prefix"},
	{name: "MAXSEARCHRESULTS", fixed: "1000000"},
	{name: "MAXEXPANSIONS", directive: "search-max-prefix-expansions"},
	{name: "MAXPREFIXEXPANSIONS", directive: "search-max-prefix-expansions"},
	{name: "TIMEOUT", directive: "search-timeout"},
	{name: "ON_TIMEOUT", directive: "search-on-timeout"},
	{name: "DEFAULT_DIALECT", directive: "search-default-dialect"},
}

func searchOptionNamed(name []byte) (o searchOption, found bool) {
	i := slices.IndexFunc(searchOptions, func(o searchOption) bool { return strings.EqualFold(o.name, string(name)) })
	if i < 0 {
		return o, false
	}
	return searchOptions[i], true
}

var _ = sessionCommand("ft.config|help", -2, anytime|engine.CatSearch, cmdHelp)
var _ = sessionCommand("ft.config|get", 3, admin|engine.CatSearch, cmdFtConfigGet)

func cmdFtConfigGet(c *Conn, args [][]byte, r engine.Reply) {
	var options []searchOption
	if o, found := searchOptionNamed(args[2]); found {
		options = append(options, o)
	} else if string(args[2]) == "*" {
		options = searchOptions
	}
	if r.Proto() == 3 {
		r.Map(len(options))
	} else {
		r.Array(len(options))
	}
	for _, o := range options {
		if r.Proto() == 2 {
			r.Array(2)
		}
		r.Status(o.name)
		if o.directive == "" {
			r.BulkString(o.fixed)
		} else {
			r.BulkString(c.srv.cfg.Str(o.directive))
		}
	}
}

var _ = sessionCommand("ft.config|set", 4, admin|engine.CatSearch, cmdFtConfigSet).
	changingAllNodes(func(cfg *config.Config, args [][]byte) bool { return setsOwn(cfg, asConfigSet(args)) })

func cmdFtConfigSet(c *Conn, args [][]byte, r engine.Reply) {
	switch o, found := searchOptionNamed(args[2]); {
	case !found:
		r.Err("Invalid option")
	case o.directive != "":
		cmdConfigSet(c, asConfigSet(args), r)
	case o.fixed == string(args[3]):
		r.OK()
	default:
		r.Err("Not modifiable at runtime")
	}
}

// asConfigSet converts the arguments of FT.CONFIG SET to those of the equivalent CONFIG SET.
func asConfigSet(args [][]byte) [][]byte {
	o, _ := searchOptionNamed(args[2])
	return [][]byte{args[0], args[1], []byte(o.directive), args[3]}
}
