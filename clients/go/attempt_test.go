package rollcall

import (
	"context"
	"testing"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

func want[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func TestBreakerDoublesItsCooldownUntilSuccess(t *testing.T) {
	var b breaker
	now := time.Now()
	for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 300, 300} {
		b.open(now, 0)
		now = now.Add(seconds * time.Second)
		want(t, b.allows(now.Add(-1)), false)
		want(t, b.allows(now), true)
	}
	b.recordSuccess(b.opened.Add(-1), now)
	want(t, b.isOpen(), true)
	b.recordSuccess(now, now)
	want(t, b, breaker{})
}

func TestBreakerCountsRecentFailureRate(t *testing.T) {
	var b breaker
	now := time.Now()
	for round := range 6 {
		want(t, b.recordFailure(now, 0), round == 5)
		b.recordSuccess(now, now)
	}
	want(t, b.recordFailure(now.Add(10*time.Second), 0), false)
}

func TestAtMostHalfAreEjectedUnlessUnreachable(t *testing.T) {
	s := newService()
	s.policy = &wire.CallPolicy{EjectionMs: 300_000}
	s.apply(true, []*wire.Change{put("a", 1), put("b", 2), put("c", 3)})
	openAfter := func(result outcome) (open int) {
		for range 30 {
			a, _ := s.firstAttempt(context.Background())
			a.record(result)
			a.release()
		}
		for _, e := range s.healthy {
			if e.breaker.isOpen() {
				open++
			}
		}
		return open
	}
	want(t, openAfter(cancelled), 0)
	want(t, openAfter(failed), 1)
	want(t, openAfter(unreachable), 3)
	restarted := put("a", 1)
	restarted.Instance.Generation++
	s.apply(false, []*wire.Change{restarted, put("b", 2)})
	want(t, openAfter(cancelled), 2)
	s.healthy["b"].breaker.opened = time.Now().Add(-time.Hour)
	isB := func(e *endpoint) bool { return e.ID == "b" }
	probe := s.pick(isB)
	want(t, probe.isProbe && !s.pick(isB).isProbe, true)
	probe.record(succeeded)
	want(t, openAfter(cancelled), 1)
}

func TestRetryBudgetIsAFifthOfRequests(t *testing.T) {
	var b retryBudget
	now, retries := time.Now(), 0
	for range 1003 {
		if b.recordRequest(); b.take(now) {
			retries++
		}
	}
	want(t, retries, 210)
	want(t, b.take(now.Add(time.Second)), true)
}

func TestProbationFollowsOnlyFailures(t *testing.T) {
	after := func(condition string, change *wire.Change) *Service {
		s, first := newService(), put("a", 1)
		first.Instance.Condition, change.Instance.InstanceId = condition, "a"
		s.apply(true, []*wire.Change{first})
		s.apply(false, []*wire.Change{change})
		return s
	}
	removal := func(reason string) *wire.Change {
		return &wire.Change{Kind: wire.Change_REMOVE, Instance: &wire.Instance{}, Reason: reason}
	}
	maintenance := &wire.Instance{Status: wire.Status_UNHEALTHY, Condition: "maintenance"}
	want(t, len(after("", &wire.Change{Kind: wire.Change_PUT, Instance: maintenance}).retained), 0)
	reused := &wire.Change{Kind: wire.Change_PUT, Instance: &wire.Instance{Status: wire.Status_UNHEALTHY}, Reason: "address_reused"}
	want(t, len(after("", reused).retained), 0)
	reused.Reason = "demoted"
	want(t, len(after("", reused).retained), 0)
	want(t, len(after("", removal("deregistered")).retained), 0)
	want(t, len(after("last_resort", removal("ttl_expired")).retained), 0)
	s := after("", removal("ttl_expired"))
	s.ageRetained(retention - 1)
	wantInUse(t, s, "a")
	s.ageRetained(1)
	want(t, len(s.currentTable().endpoints), 0)
}

func TestProbationCanBeDisabled(t *testing.T) {
	client, err := New(Config{Endpoints: []string{"127.0.0.1:1"}, IgnoreEnvironment: true, DisableProbation: true})
	want(t, err, nil)
	defer client.Close()
	s := client.Watch(Query{Service: "pay"})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply(true, []*wire.Change{put("a", 1), put("b", 1)})
	s.apply(false, []*wire.Change{{Kind: wire.Change_REMOVE, Instance: &wire.Instance{InstanceId: "a"}, Reason: "ttl_expired"}})
	s.markLost()
	s.apply(true, nil)
	want(t, len(s.currentTable().endpoints), 0)
}
