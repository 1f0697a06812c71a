// Package everything measures the server CPU time of every data command, at a small and a large size, in Foxtail and
// in a reference server. A ratio is the reference's CPU time divided by Foxtail's.
//
// Both servers get identical requests from 20 connections, in pipelines of 10. Operations that transfer more than 4 kB,
// that block, or that use up a large key are not pipelined. A name with "+" counts several commands as one operation.
// Data that a command removes or adds is restored outside the measured time, and a row fails if a reply is an error or
// shows that the command found no data. The rows use few keys, so the application workloads are the better guide for
// an application.
//
// CPU time is the sum over all threads until the server is idle again. A ratio is the median of alternating pairs of
// short samples, so confirm a single row with -rounds 9 -reading 200ms. The mean omits the commands that the reference
// lacks, and SET inside ONCE, which is compared with Foxtail's plain SET.
//
// The rows for BullMQ need Node.js: run "npm install bullmq ioredis" in an empty directory, and set NODE_PATH to its
// node_modules. Otherwise the table lists those rows as skipped.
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
