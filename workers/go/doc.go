// Package orbit runs tasks for Orbit workflows and starts executions.
//
// A [Worker] runs the handlers registered with [Handle]. A [Client] starts, signals, queries and awaits executions.
// [RunTask] runs a handler without a node.
package orbit

//go:generate internal/tools/generate

// Version is the version of this SDK.
const Version = "0.1.0"
