package rollcall

import (
	"context"
	"encoding/base64"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"rollcall.local/rollcall/internal/wire"
)

const (
	progressInterval = 2 * time.Second
	staleAfter       = 3 * time.Second
	// A progress message may be 1 s late.
	idleTimeout = 3500 * time.Millisecond
	// The wait for a stream's first message, and for each further page of a large one.
	pageTimeout = 6500 * time.Millisecond
	// A drain must learn of the new stream from one node before it loses the old one on another.
	overlap = 500 * time.Millisecond
	// Leaves time to rotate a token.
	rejectionDelay = 5 * time.Second
)

// A watch feeds a view from one stream after another.
type watch struct {
	client   *Client
	view     *view
	selector *wire.Selector
	token    string      // Of the last complete state.
	active   *stream     // Nil while disconnected.
	search   *time.Timer // Fires when it is time to try the next node.
	failures int         // Since the last message from a current node.
	denials  int         // The failures that rejected the token.
	logged   error
	revision uint64    // Of the last complete state.
	received time.Time // When that state, or the last progress, arrived.
	saved    time.Time // When the list was last passed to the cache.
}

type stream struct {
	conn     *conn
	cancel   context.CancelFunc
	messages chan *wire.WatchResponse
	err      error // Set before messages is closed.
	inReset  bool
	buffer   []*wire.Change
	applied  uint64 // Guarded by the view's lock.
}

func (w *watch) run() {
	w.search = time.NewTimer(0)
	defer time.AfterFunc(cacheRestoreDelay, func() { w.client.cache.restore(w.view) }).Stop()
	for w.view.ctx.Err() == nil {
		var messages <-chan *wire.WatchResponse
		if w.active != nil {
			messages = w.active.messages
		}
		select {
		case <-w.view.ctx.Done():
		case <-w.search.C:
			w.move()
		case message, ok := <-messages:
			if ok {
				w.receive(message)
			} else {
				w.fail(w.active.conn, w.active.err)
				w.active = nil
			}
		}
	}
}

// move tries the next node. The old stream stays open, so that drains keep waiting for this
// watcher. It is not read meanwhile, so the new one continues exactly at the token.
func (w *watch) move() {
	if w.active != nil {
		w.client.nodes.failOver(w.active.conn)
	}
	c, err := w.client.nodes.acquire(w.view.ctx)
	if err != nil {
		w.fail(nil, err)
		return
	}
	next := w.open(c)
	select {
	case <-time.After(pageTimeout):
		next.cancel()
		w.fail(c, fmt.Errorf("%s did not respond in time", c.address))
	case first, ok := <-next.messages:
		if !ok {
			w.fail(c, next.err)
			return
		}
		if ageOf(first) > staleAfter {
			w.fail(c, fmt.Errorf("%s is not current", c.address))
			if w.active != nil {
				next.cancel()
				return
			}
		}
		if w.active != nil {
			time.AfterFunc(overlap, w.active.cancel)
		}
		w.active = next
		w.receive(first)
	}
}

func (w *watch) receive(message *wire.WatchResponse) {
	age := ageOf(message)
	if age <= staleAfter {
		if w.logged != nil {
			w.client.log.Info("rollcall: watch has resumed", "service", w.view.name)
		}
		w.failures, w.denials, w.logged = 0, 0, nil
		w.client.nodes.observe(w.active.conn, message.MembershipIndex)
		if message.More {
			w.search.Reset(pageTimeout)
		} else {
			w.search.Reset(idleTimeout)
		}
	} else if w.failures == 0 {
		w.fail(w.active.conn, fmt.Errorf("%s is not current", w.active.conn.address))
	}

	from := w.active
	if message.Reset_ {
		from.inReset, from.buffer = true, nil
	}
	from.buffer = append(from.buffer, message.Changes...)
	if message.More {
		return
	}
	w.commit(message)
}

// commit applies the buffer, whose last part is message.
func (w *watch) commit(message *wire.WatchResponse) {
	v, from, age := w.view, w.active, ageOf(message)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.dropCached()
	if age <= staleAfter {
		// A longer gap is an outage, in which no instance can register again.
		v.ageRetained(min(time.Since(w.received), idleTimeout))
	}
	if from.inReset && (message.Revision < w.revision || clusterOf(message.ResumeToken) != clusterOf(w.token)) {
		v.isLost = true
	}
	w.revision, w.received = message.Revision, time.Now()
	if from.inReset {
		v.unreadable = len(message.UnreadableServices) > 0
	}
	if from.inReset || len(from.buffer) == 0 {
		var policy *wire.CallPolicy
		if len(message.CallPolicies) > 0 {
			policy = message.CallPolicies[0].Policy
		}
		if !proto.Equal(policy, v.policy) {
			v.policy = policy
			v.notify()
		}
	}
	hasChanges := from.inReset || len(from.buffer) > 0
	if hasChanges || time.Since(w.saved) > cacheRefreshInterval {
		w.saved = time.Now()
		w.client.cache.save(v)
	}
	if hasChanges {
		v.apply(from.inReset, from.buffer)
		from.inReset, from.buffer, from.applied = false, nil, message.Revision
	}
	w.token, v.err = message.ResumeToken, nil
	if confirmed := time.Now().Add(-age); confirmed.After(v.confirmed) {
		v.confirmed = confirmed
	}
}

// fail records an error, and schedules the next attempt.
func (w *watch) fail(c *conn, err error) {
	v := w.view
	if v.ctx.Err() != nil {
		return
	}
	if dependsOnNode(err) {
		w.client.nodes.failOver(c)
	}
	w.search.Reset(retryDelay(w.failures, staleAfter))
	w.failures++
	if status.Code(err) == codes.Unauthenticated {
		// This node's clock may be wrong.
		if w.denials++; w.denials < w.client.nodes.count() {
			return
		}
	}
	isNew := w.logged == nil && w.failures > len(w.client.nodes.endpoints)
	if isRejection(err) {
		// After a rotation, the first retry already has the new token.
		if w.failures > 1 {
			w.search.Reset(rejectionDelay)
		}
		isNew = status.Code(err) != status.Code(w.logged)
	}
	if isNew {
		w.logged = err
		w.client.log.Warn("rollcall: watch failed, keeping the last list", "service", v.name, "error", err)
	}
	if w.failures == w.client.nodes.count() && !isRejection(err) {
		w.client.cache.restore(v)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if isDenial(err) {
		v.dropCached()
		if isNew {
			w.client.cache.save(v)
		}
	}
	v.err = err
	v.notify()
}

// open starts a stream, which releases c when it ends.
func (w *watch) open(c *conn) *stream {
	v := w.view
	v.mu.Lock()
	first, changed := v.acknowledgement(0), v.changed
	v.mu.Unlock()
	first.Selector, first.ResumeToken, first.Acknowledges = w.selector, w.token, true
	first.ProgressIntervalMs = uint32(progressInterval.Milliseconds())
	if w.failures >= len(w.client.nodes.endpoints) {
		// Without a quorum, a node's local state is better than none.
		first.Read = &wire.ReadOptions{Consistency: wire.Consistency_STALE}
	}
	ctx, cancel := context.WithCancel(v.ctx)
	next := &stream{conn: c, cancel: cancel, messages: make(chan *wire.WatchResponse)}
	w.client.watches.Go(func() {
		defer c.release()
		defer cancel()
		defer close(next.messages)
		bidi := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
		var call grpc.ClientStream
		if call, next.err = c.NewStream(ctx, bidi, "/rollcall.v1.Registry/Watch"); next.err == nil {
			go next.send(call, v, first, changed)
			next.err = next.read(ctx, call)
		}
	})
	return next
}

func (st *stream) read(ctx context.Context, call grpc.ClientStream) error {
	for {
		message := new(wire.WatchResponse)
		if err := call.RecvMsg(message); err != nil {
			return err
		}
		select {
		case st.messages <- message:
		case <-ctx.Done(): // RecvMsg returns once it has reset the stream.
		}
	}
}

// send sends the request, and an acknowledgement after each change. read reports its errors.
func (st *stream) send(call grpc.ClientStream, v *view, request *wire.WatchRequest, changed <-chan struct{}) {
	for call.SendMsg(request) == nil {
		select {
		case <-changed:
		case <-call.Context().Done():
			return
		}
		v.mu.Lock()
		request, changed = v.acknowledgement(st.applied), v.changed
		v.mu.Unlock()
	}
}

func ageOf(message *wire.WatchResponse) time.Duration {
	return milliseconds(message.AgeMs)
}

// clusterOf returns the cluster's uuid, which every release puts after the first byte of a token.
func clusterOf(token string) string {
	if decoded, _ := base64.RawURLEncoding.DecodeString(token); len(decoded) > 16 {
		return string(decoded[1:17])
	}
	return ""
}
