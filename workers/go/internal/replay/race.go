package replay

import (
	"encoding/json"
	"slices"
)

// claimBranches makes the branches of a new race start and end with it.
func (f *Future) claimBranches(co *coroutine) {
	for i, branch := range f.op.Branches {
		isNamesake := func(other *Future) bool { return other.op.Name == branch.op.Name }
		switch {
		case branch == nil || branch.creator == nil:
			co.misuse("%s: a branch is nil", f)
		case branch.isStarted || branch.race != nil:
			co.misuse("%s: its branch %s has started already; pass new futures, or use orbit.Select", f, branch)
		case branch.op.Late != NotLate:
			co.misuse("%s: its branch %s cannot be late; a new branch needs no declaration", f, branch)
		case slices.ContainsFunc(f.op.Branches[:i], isNamesake):
			co.misuse("%s: two branches have the name %s", f, branch.op.Name)
		}
		branch.race = f
	}
}

func (r *Replay) enterRace(co *coroutine, f *Future) {
	race := f.step
	r.openBlock(race)
	for _, branch := range f.op.Branches {
		r.startStep(co, race, branch)
		// The first result of a direct step closes the race. The branches get their results from that of the race.
		branch.step.onResult = func(*Record) {
			r.needsRestart = r.needsRestart || !r.isTrial && !r.options.IsTest && hasUnconfirmedSignal(race)
			r.leave(race)
			r.journal.waiveChildren(race.key)
		}
	}
}

type raceOutput struct {
	Winner string
	Value  json.RawMessage
}

// branchNamed returns the index of the branch with this recorded name, or -1.
func (f *Future) branchNamed(name string) int {
	index := slices.IndexFunc(f.op.Branches, func(it *Future) bool { return it.op.Name == name })
	if index < 0 && name != "" {
		index = slices.IndexFunc(f.op.Branches, func(it *Future) bool { return it.op.Was == name })
	}
	return index
}

// finishBranches gives each branch its part of the race's result, and sets the winner.
func (f *Future) finishBranches(result *Result) {
	var output raceOutput
	_ = json.Unmarshal(result.Payload, &output) // Without a winner, the race has failed or was skipped.
	result.Winner = f.branchNamed(output.Winner)
	if f.Kind() == Race && result.Error == nil && !result.IsSkipped && result.Winner < 0 {
		f.replay.diverged("the branch " + output.Winner + " has won " + f.String() + ", but the code no longer has it")
	}
	for i, branch := range f.op.Branches {
		own := *result
		if result.Error == nil && i == result.Winner {
			own.Payload = output.Value
		} else if result.Error == nil && !result.IsSkipped {
			own = cancelledResult("the branch has lost its race")
		}
		branch.finishBranches(&own)
		branch.finish(own)
	}
}

// pendingSignal is a signal that the code of a branch has received. If the branch loses, the node takes the signal
// back, unless it has recorded keeper: a later action, or a further wait for that signal.
type pendingSignal struct {
	signal string
	keeper *Step
}

// eachRace calls visit with each running branch of a race that is a block around the step.
func eachRace(step *Step, visit func(branch *Step)) {
	for inner := step.parent; inner.parent != nil; inner = inner.parent {
		if inner.parent.spec.Kind == Race && inner.block != nil {
			visit(inner)
		}
	}
}

func notePendingSignal(wait *Step) {
	eachRace(wait, func(branch *Step) {
		branch.pending = slices.DeleteFunc(branch.pending, pendingSignal.isKept)
		branch.pending = append(branch.pending, pendingSignal{signal: wait.spec.signal()})
	})
}

func noteKeeper(step *Step) {
	eachRace(step, func(branch *Step) {
		for i := range branch.pending {
			pending := &branch.pending[i]
			isSame := step.spec.Kind == Await && step.spec.signal() == pending.signal
			if pending.keeper == nil && (isSame || step.spec.Kind.isAction()) {
				pending.keeper = step
			}
		}
	})
}

func (p pendingSignal) isKept() bool {
	return p.keeper != nil && (p.keeper.isConfirmed || p.keeper.result != nil)
}

// hasUnconfirmedSignal reports whether the code of a loser may have stored a signal that will arrive again.
func hasUnconfirmedSignal(race *Step) bool {
	if race.block == nil || race.isPast {
		return false
	}
	return slices.ContainsFunc(race.block.open.sorted(), func(loser *Step) bool {
		// That includes a loser whose return has come too late.
		return slices.ContainsFunc(loser.pending, func(p pendingSignal) bool { return !p.isKept() })
	})
}

// Applied notes entries that the node has applied. The results of that response must be received before the next Run.
func (r *Replay) Applied(entries []Entry) {
	for _, entry := range entries {
		if entry.Action == "add" && r.definition.HasSignals {
			r.applied = append(r.applied, entry.Step)
		}
	}
	if !r.HasTurn() {
		r.confirmApplied()
	}
}

// confirmApplied runs when all results are delivered. A step that is still open was added before its race closed.
func (r *Replay) confirmApplied() {
	for _, key := range r.applied {
		if step := r.open.byKey[key]; step != nil {
			step.isConfirmed = true
		}
	}
	r.applied = nil
}

// returnedSignals finds the waits whose signals went back to the buffer when their branch lost a race. The journal
// still has their results, but the code must not get a signal twice. It maps each wait to its branch.
func returnedSignals(records []*Record) map[string]string {
	byKey, winners, inside := map[string]*Record{}, map[string]*Record{}, map[string][]*Record{}
	for _, record := range records {
		byKey[record.Step] = record
	}
	isBranch := func(key string) bool { race := byKey[ParentOf(key)]; return race != nil && race.Spec.Kind == Race }
	for _, record := range records {
		race := ParentOf(record.Step)
		if isBranch(record.Step) && record.Seq > 0 && (winners[race] == nil || record.Seq < winners[race].Seq) {
			winners[race] = record
		}
		for block := range blocksAround(record.Step) {
			if isBranch(block) {
				inside[block] = append(inside[block], record)
			}
		}
	}
	returned := map[string]string{}
	for branch, steps := range inside {
		if winner := winners[ParentOf(branch)]; winner == nil || winner.Step == branch {
			continue
		}
		slices.SortFunc(steps, bySeq)
		later := map[string]bool{}
		for _, record := range slices.Backward(steps) {
			if record.Spec.Kind.isAction() {
				break
			}
			if spec := &record.Spec; spec.Kind == Await {
				isUnused := spec.ReturnsSignal && spec.Key == nil && record.Error == nil && !later[spec.signal()]
				// An inner race may have returned the signal before.
				if isUnused && record.Seq > 0 && len(branch) > len(returned[record.Step]) {
					returned[record.Step] = branch
				}
				later[spec.signal()] = true
			}
		}
	}
	return returned
}
