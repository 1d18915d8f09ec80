// Package orbit runs tasks for Orbit workflows and starts executions.
//
// A [Worker] runs the handlers registered with [Handle]. A [Client] starts, signals, queries and awaits executions.
// [RunTask] runs a handler without a node.
//
// [Function] registers a workflow that is written in Go. Its code adds steps through a [Flow], with [Step], [Invoke],
// [Wait], [Scope], [Race] and [Repeat], and reads their results from a [Future]. FUNCTIONS.md has the guide.
//
// Package orbittest runs whole workflows in tests, package otelorbit adds tracing, and package api holds the messages
// of [Client.Stub].
package orbit

//go:generate internal/tools/generate

// Version is the version of this SDK.
const Version = "0.10.0"
