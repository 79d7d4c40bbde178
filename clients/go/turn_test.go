package rollcall

import (
	"context"
	"net"
	"net/http/httptrace"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

const releaseTimeout = 10 * time.Second

var errRefused = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}

// A release has requests that are held, or are connecting until they receive their result.
type release struct {
	*Service
	t       *testing.T
	cancels []context.CancelFunc
	results []chan error

	sentMu sync.Mutex
	sent   []int
	traces map[int]*httptrace.ClientTrace
}

// testRelease holds count requests, and lists a successor after gap.
func testRelease(t *testing.T, count int, gap time.Duration, test func(*release)) {
	synctest.Test(t, func(t *testing.T) {
		r := &release{Service: newService(), t: t, traces: map[int]*httptrace.ClientTrace{}}
		defer r.Close()
		r.list(restarting("a", "10000"))
		r.list()
		for number := range count {
			ctx, cancel := context.WithCancel(t.Context())
			result := make(chan error)
			r.cancels, r.results = append(r.cancels, cancel), append(r.results, result)
			go r.Do(ctx, func(ctx context.Context, _ Instance) error {
				r.connect(number, httptrace.ContextClientTrace(ctx))
				select {
				case err := <-result:
					return err
				case <-ctx.Done():
					return ctx.Err()
				}
			})
			synctest.Wait()
		}
		time.Sleep(gap)
		r.list(put("b", 2))
		synctest.Wait()
		test(r)
	})
}

func (r *release) list(instances ...*wire.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.apply(true, instances)
}

func (r *release) connect(number int, trace *httptrace.ClientTrace) {
	r.sentMu.Lock()
	defer r.sentMu.Unlock()
	r.sent, r.traces[number] = append(r.sent, number), trace
	if trace != nil {
		trace.GetConn("")
	}
}

// sends expects the requests that are sent until the time has passed.
func (r *release) sends(within time.Duration, numbers ...int) {
	r.t.Helper()
	time.Sleep(within)
	synctest.Wait()
	r.sentMu.Lock()
	defer r.sentMu.Unlock()
	if slices.Sort(r.sent); !slices.Equal(r.sent, numbers) {
		r.t.Fatalf("sent %v, want %v", r.sent, numbers)
	}
	r.sent = nil
}

func TestEachResponseOrCancellationReleasesTheNextRequest(t *testing.T) {
	testRelease(t, 8, 0, func(r *release) {
		r.sends(0, 0, 1, 2, 3)
		want(r.t, r.Do(r.t.Context(), func(context.Context, Instance) error { return nil }), nil)
		r.cancels[4]()
		r.sends(0)
		r.results[2] <- nil
		r.sends(0, 5)
		r.cancels[0]()
		r.sends(0, 6)
		want(r.t, r.Held(), 1)
	})
}

func TestSlowResponseAndSlowConnectionEndTheirTurns(t *testing.T) {
	testRelease(t, 20, 0, func(r *release) {
		r.sends(0, 0, 1, 2, 3)
		r.traces[0].GotConn(httptrace.GotConnInfo{})
		r.sends(19 * time.Millisecond)
		r.sends(time.Millisecond, 4)
		r.sends(1979 * time.Millisecond)
		r.sends(time.Millisecond, 5, 6, 7)
	})
}

func TestRefusedRequestGoesFirstAfterAPause(t *testing.T) {
	testRelease(t, 8, 0, func(r *release) {
		r.sends(0, 0, 1, 2, 3)
		for range 5 {
			r.results[1] <- errRefused
			r.sends(99 * time.Millisecond)
			r.sends(time.Millisecond, 1)
		}
	})
}

func TestWaitEndsWithTheResponseToTheLastHeldRequest(t *testing.T) {
	testRelease(t, 2, 0, func(r *release) {
		r.sends(0, 0, 1)
		for number, isOn := range []bool{true, false} {
			r.results[number] <- nil
			r.sends(0)
			want(r.t, r.wait != nil, isOn)
		}
	})
}

func TestNextSuccessorHasTurnsOfItsOwn(t *testing.T) {
	testRelease(t, 9, 0, func(r *release) {
		r.sends(0, 0, 1, 2, 3)
		r.list()
		r.list(put("c", 3))
		r.sends(0, 4, 5, 6, 7)
	})
}

func TestPaceHoldsPastTheDeadlineUntilAConnectionFails(t *testing.T) {
	testRelease(t, 8, releaseTimeout-time.Millisecond, func(r *release) {
		r.sends(time.Second, 0, 1, 2, 3)
		r.results[0] <- nil
		r.sends(0, 4)
		r.results[1] <- errRefused
		r.sends(retryPause, 5, 6, 7)
	})
}
