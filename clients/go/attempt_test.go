package rollcall

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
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

func TestOnlyALostStateStartsAProbation(t *testing.T) {
	for _, change := range []*wire.Change{removal("a", "ttl_expired"), putWith("a", wire.Status_UNHEALTHY, "failing")} {
		s := newService()
		s.apply(true, []*wire.Change{put("a", 1)})
		s.apply(false, []*wire.Change{change})
		want(t, len(s.currentTable().endpoints), 0)
	}
	s := newService()
	s.apply(true, []*wire.Change{put("a", 1), put("b", 1)})
	s.isLost = true
	s.apply(true, []*wire.Change{put("b", 1)})
	s.ageRetained(retention - 1)
	list := s.currentTable().instances()
	want(t, [2]bool{list[0].Probation, list[1].Probation}, [2]bool{true, false})
	s.ageRetained(1)
	want(t, len(s.currentTable().endpoints), 1)
}

func TestProbationCanBeDisabled(t *testing.T) {
	client, err := New(Config{Endpoints: []string{"127.0.0.1:1"}, IgnoreEnvironment: true, DisableProbation: true})
	want(t, err, nil)
	defer client.Close()
	s := client.Watch(Query{Service: "pay"})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply(true, []*wire.Change{put("a", 1), put("b", 1)})
	s.isLost = true
	s.apply(true, nil)
	want(t, len(s.currentTable().endpoints), 0)
}

func TestTableFollowsChanges(t *testing.T) {
	v := newView(t.Context(), "default", Query{Service: "pay"})
	v.apply(true, nil)
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		change := put(strconv.Itoa(random.IntN(40)), 1+random.IntN(2))
		if random.IntN(3) == 0 {
			change.Kind = wire.Change_REMOVE
		}
		if v.apply(false, []*wire.Change{change}); random.IntN(4) > 0 {
			continue
		}
		merged := v.currentTable()
		v.table = nil
		if built := v.currentTable(); !slices.Equal(merged.endpoints, built.endpoints) {
			t.Fatalf("got %v, want %v", merged.instances(), built.instances())
		}
	}
}

func TestPickUnderLoadExaminesFewEndpoints(t *testing.T) {
	v := newView(t.Context(), "default", Query{Service: "pay"})
	var changes []*wire.Change
	for at := range 1000 {
		changes = append(changes, put(strconv.Itoa(at), 1))
	}
	v.apply(true, changes)
	examined := 0
	for range 5000 {
		v.pick(func(*endpoint) bool { examined++; return true })
	}
	if examined > 5000*4 {
		t.Fatalf("5000 picks examined %d endpoints", examined)
	}
}
