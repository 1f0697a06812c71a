// Package everything measures the server CPU time of every data command, at a small and a large size, in Foxtail and
// in a reference server. docs/reference/benchmarks.md explains the method.
//
//	row.go         families of rows, and the workloads that they expand to
//	rows_*.go      the rows
//	template.go    the notation of their requests
//	session.go     the connections of one workload to one server; reply.go checks the replies
//	measure.go     calibration, alternating readings and medians
//	rdb.go         loading an RDB file
//	bullmq.go      BullMQ's job cycle, which bullmq.js runs with the real library
//	table.go       the result
//
// A new data command needs a row in the family of its type. A test fails until it has one.
package everything
