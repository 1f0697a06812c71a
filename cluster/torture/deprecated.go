// Package torture keeps an import path of version 0.1. It only forwards to the package that has the code.
//
// Deprecated: Use github.com/laurocaetano/foxtail/cluster/node/torture.
package torture

import (
	"context"

	"github.com/laurocaetano/foxtail/cluster/node/torture"
)

// These types are described in the new package.
type (
	Options = torture.Options
)

// Command calls [torture.Command].
func Command(args []string) int { return torture.Command(args) }

// Run calls [torture.Run].
func Run(ctx context.Context, opt Options) error { return torture.Run(ctx, opt) }
