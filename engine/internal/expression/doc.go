// Package expression is the language of the FILTER of an index, and of APPLY and FILTER in an aggregation.
//
//	e, _ := expression.Parse("upper(@name)", expression.InQuery)
//	e.Bind(slotOfName)
//	v, err := (&expression.Evaluator{Env: row, Use: expression.InQuery}).Evaluate(e)
//
// Results are the same on every processor: the package uses exactmath, rounds each product before an addition, and has
// its own calendar, which knows only UTC. Every operand is reported to Env.Take, so the caller bounds time and memory.
// Errors have the words of Redis.
package expression
