package orbit

import "orbit-sdk/orbit/internal/replay"

// localReplay runs code for a test or a check. It survives code that never yields.
type localReplay struct {
	replay  *replay.Replay
	aborted chan *replay.Fault
	// fault is set once the replay must not be touched, because its code may still run.
	fault *replay.Fault
}

func newLocalReplay(
	fn *function, options replay.Options, records []*replay.Record, invocation replay.Invocation,
) *localReplay {
	l := &localReplay{aborted: make(chan *replay.Fault, 1)}
	options.OnAbort = func(fault *replay.Fault) { l.aborted <- fault } // It is called once.
	l.replay = replay.New(&fn.code, invocation, records, options)
	return l
}

func (l *localReplay) receive(results ...*replay.Record) {
	for _, result := range results {
		if l.fault == nil {
			l.replay.Receive(result)
		}
	}
}

func (l *localReplay) run() ([]replay.Entry, *replay.Fault) {
	if l.fault != nil {
		return nil, l.fault
	}
	var entries []replay.Entry
	done := make(chan *replay.Replay, 1)
	go func() {
		var next *replay.Replay
		next, entries = l.replay.Run()
		done <- next
	}()
	select {
	case l.replay = <-done:
		return entries, l.replay.Fault()
	case l.fault = <-l.aborted:
		return nil, l.fault
	}
}

func (l *localReplay) close() {
	if l != nil && l.fault != nil {
		go l.replay.Close()
	} else if l != nil {
		l.replay.Close()
	}
}
