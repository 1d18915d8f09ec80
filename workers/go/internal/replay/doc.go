// Package replay runs the code of a durable function against its journal, without any I/O.
//
// The code runs in coroutines: goroutines of which only one runs at a time. A turn delivers one result, and lasts
// until all coroutines are blocked. Results are delivered in history order, both live and in a replay. Entries are
// withheld until the code has requested every recorded step. docs/function-protocol.md has the rules.
//
// In reading order:
//
//	protocol.go, key.go     entries, records, specs and the keys of steps
//	replay.go               turns, and the delivery of results
//	coroutine.go            the scheduler
//	caller.go, monitor.go   source lines, and code that runs out of turn or never yields
//	future.go, combine.go   what the code holds and waits for
//	step.go, request.go     open steps, and their match with the journal
//	journal.go, outbox.go   what is recorded, and what is to be sent
//	block.go, race.go       scopes, loops and races
//	ending.go, unhandled.go the end of a block, and work that the code leaves behind
//	signals.go              signals that go back to the buffer
//	rewind.go               the replay without a signal that the code had received
//	transcript.go           the copy of the journal for that replay
//	returned.go             the signals that later replays omit
//	unfinished.go           signals whose handling the end of a block stops
//	wakeup.go               signals that code takes on in WaitUntil
//	backlog.go              signals that a stopped consumer may have in its queue
//	busy.go, probe.go       the same for a consumer that has never had to wait
//	held.go, helpers.go     signals that background code has received
//	unused.go, trial.go     trials that show which of those have had no effect
//	inserted.go             the place of a late step's result
//	late.go, past.go        trials for late steps and for finished blocks
//	moves.go, divergence.go effects that may have moved, and the messages for changed code
//	history.go              journals from the events of a run
package replay
