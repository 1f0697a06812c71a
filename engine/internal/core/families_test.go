package core_test

// Package engine registers all command families and seals the table, also for the tests inside package core.
import _ "github.com/laurocaetano/foxtail/engine"
