package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/synonyms"
	"github.com/laurocaetano/foxtail/engine/search"
)

// Catalog gives a command handler access to the search index definitions of its database. A method that checks
// permissions or changes definitions has replied with an error if it returns false.
type Catalog struct{ c *Call }

// Index is the immutable definition of a search index, with its synonyms.
type Index = *definition

// CatalogOf returns the catalog of the call's database.
func CatalogOf(c *Call) Catalog { return Catalog{c} }

// RegisterDefinition registers a search command that reads or changes index definitions and needs no documents.
func RegisterDefinition(name string, arity int, flags Flags, do func(*Call)) *Command {
	return ftCommand(name, arity, flags, do).Priced(catalogPrice)
}

// Find returns the index with a name or alias, if the user may use that index. Otherwise Find replies and returns nil.
func (k Catalog) Find(name []byte) Index { return k.c.findIndex(name, errNoSuchIndex) }

// Named returns the index with a name, or nil. Named checks no permissions.
func (k Catalog) Named(name []byte) Index { return k.c.catalog().named(string(name)) }

// Aliased returns the index with an alias, or nil. Aliased checks no permissions.
func (k Catalog) Aliased(name []byte) Index { return k.c.catalog().aliased(string(name)) }

// MayUse reports whether the user may read all keys that an index covers.
func (k Catalog) MayUse(x Index) bool { return k.c.mayUse(x, false) }

// IsShared reports whether other shards hold copies of the catalog. Only a command of RegisterDefinition may change a
// shared catalog, because only such a command runs at the shard that owns the definitions.
func (k Catalog) IsShared() bool { return shown(k.c.db) == 0 && k.c.e.data.lacksPart() }

// Define creates an index, or replaces the definition of the same name, which keeps its aliases and synonyms.
func (k Catalog) Define(d *search.Definition) bool {
	return k.c.changeCatalog(k.c.catalog().with(k.c.newIndex(k.c.catalog().define(d, k.c.Level()))))
}

// MayDefine reports whether the user may read all keys that a new index with the definition d would cover.
func (k Catalog) MayDefine(d *search.Definition) bool { return k.MayUse(&definition{Definition: d}) }

// SetSynonyms replaces the synonyms of an index. The index is not built again.
func (k Catalog) SetSynonyms(x Index, t synonyms.Table) bool {
	next := *x
	next.Synonyms = t
	return k.c.changeCatalog(k.c.catalog().with(&next))
}

// SetAlias creates an alias, or moves the alias to another index.
func (k Catalog) SetAlias(name []byte, x Index) bool {
	return k.c.changeCatalog(k.c.catalog().withAlias(alias{string(name), x.Name}))
}

// DeleteAlias removes an alias.
func (k Catalog) DeleteAlias(name []byte) bool {
	return k.c.changeCatalog(k.c.catalog().withoutAlias(string(name)))
}
