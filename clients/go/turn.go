package rollcall

import (
	"container/list"
	"context"
	"net/http/httptrace"
	"time"
)

const (
	// Fewer than the shortest common accept queue, which is 5 in Python.
	maxTurns = 4
	// A full accept queue drops a SYN, which the kernel repeats after 1 s.
	connectingTurn = 2 * time.Second
	// A slow response does not mean that the instance accepts no more.
	connectedTurn = 20 * time.Millisecond
	// For a request whose connection cannot be observed.
	untracedTurn = 100 * time.Millisecond
	// The pause after a failed connection attempt.
	retryPause = 100 * time.Millisecond
)

// A queue has the held requests of a view, other than gRPC calls. Those that have been tried before
// go first. Each is a channel that receives its turn, or nil if the release is not paced.
type queue struct {
	tried, untried list.List
	turns          map[*turn]struct{}
}

func (q *queue) len() int { return q.tried.Len() + q.untried.Len() }

func (q *queue) releaseNext(t *turn) {
	from := &q.tried
	if from.Len() == 0 {
		from = &q.untried
	}
	from.Remove(from.Front()).(chan *turn) <- t
}

func (q *queue) releaseAll() {
	for q.len() > 0 {
		q.releaseNext(nil)
	}
}

func (q *queue) endTurns() {
	for t := range q.turns {
		t.timer.Stop()
		t.state = turnEnded
	}
	clear(q.turns)
}

// A turn belongs to a request that was held. Only a few have one at a time, so that the accept queue
// of a successor does not overflow. Its methods require the view's lock, and accept nil.
type turn struct {
	view  *view
	timer *time.Timer
	state turnState
}

type turnState int

// The state of a turn only moves forward.
const (
	turnUntraced turnState = iota
	turnConnecting
	turnConnected
	turnFailed
	turnEnded
)

// giveTurns requires the lock.
func (v *view) giveTurns() {
	for q := &v.queue; len(v.healthy) > 0 && len(q.turns) < maxTurns && q.len() > 0; {
		t := &turn{view: v}
		t.timer = time.AfterFunc(untracedTurn, func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			t.finish()
		})
		q.turns[t] = struct{}{}
		q.releaseNext(t)
	}
}

func (t *turn) enter(state turnState, lasts time.Duration) {
	if t != nil && t.state < state {
		t.state = state
		t.timer.Reset(lasts)
	}
}

func (t *turn) fail() { t.enter(turnFailed, retryPause) }

// end follows the response, or the end of the request. It does not shorten the pause after a failure.
func (t *turn) end() {
	if t != nil && t.state < turnFailed {
		t.state = turnConnected
		t.finish()
	}
}

func (t *turn) finish() {
	v, isUnconnected := t.view, t.state == turnConnecting || t.state == turnFailed
	t.timer.Stop()
	t.state = turnEnded
	delete(v.queue.turns, t)
	// Past the deadline, only a successor that keeps taking requests is waited for.
	if isUnconnected && v.wait == nil {
		v.queue.releaseAll()
	}
	v.giveTurns()
}

// traceTurn observes the connection of a released request, in net/http or in a [net.Dialer].
func (a *attempt) traceTurn(ctx context.Context) context.Context {
	if a.turn == nil {
		return ctx
	}
	enter := func(state turnState, lasts time.Duration) {
		a.view.mu.Lock()
		defer a.view.mu.Unlock()
		a.turn.enter(state, lasts)
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn:      func(string) { enter(turnConnecting, connectingTurn) },
		ConnectStart: func(_, _ string) { enter(turnConnecting, connectingTurn) },
		GotConn:      func(httptrace.GotConnInfo) { enter(turnConnected, connectedTurn) },
		ConnectDone: func(_, _ string, err error) {
			if err == nil {
				enter(turnConnected, connectedTurn)
			}
		},
	})
}
