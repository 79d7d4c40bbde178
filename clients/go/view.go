package rollcall

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

// Long enough for an instance to register again.
const retention = 30 * time.Second

// A view is the state of one watch. The methods in this file require its lock.
type view struct {
	namespace, name, port, key string
	ctx                        context.Context
	stop                       context.CancelFunc
	users                      int  // Guarded by the client's lock.
	healthyOnly                bool // Nothing is retained.
	noDefaultWait              bool

	mu         sync.Mutex
	healthy    map[string]*endpoint // Nil before the first complete state.
	retained   map[string]*endpoint // On probation, because the registry has lost them.
	excluded   map[string]bool      // Registered, but not healthy or without the port.
	wait       *wait                // Nil unless requests are held for a successor.
	epoch      int                  // Changes when a wait starts, gets a successor or expires.
	queue      queue
	heldCalls  int      // Of gRPC, which keeps them itself.
	table      *table   // Nil if it must be built from scratch.
	changedIDs []string // Since the table was built. It follows on demand, so that a burst costs one pass.
	inFlight   map[target]int
	policy     *wire.CallPolicy
	budget     retryBudget
	unreadable bool
	isLost     bool // The next complete state comes from a registry that has lost its state.
	fromCache  bool
	confirmed  time.Time
	err        error         // The last failure of the watch.
	changed    chan struct{} // Closed and replaced when the list, policy, err or an acknowledgement changes.
}

// An endpoint is one generation of an instance at one address.
type endpoint struct {
	Instance
	generation uint64
	subset     string        // Under a traffic split.
	lastResort bool          // The registry keeps it in use although it has failed.
	remaining  time.Duration // Of its retention.
	breaker    breaker
	hasRefused bool // It has refused the latest connection, or was unreachable.
	credit     int  // The requests that it has lost because of its load; negative for those gained.
}

// A target includes the address, because an ID may move while requests to it are in flight.
type target struct {
	id, host string
	port     int
}

func targetOf(i Instance) target { return target{i.ID, i.Host, i.Port} }

type table struct {
	endpoints  []*endpoint
	cumulative []int64 // The running total of the weights.
}

func (t *table) instances() (instances []Instance) {
	instances = slices.Grow(instances, len(t.endpoints))
	for _, e := range t.endpoints {
		instances = append(instances, e.Instance)
	}
	return instances
}

func newView(ctx context.Context, namespace string, query Query) *view {
	v := &view{
		namespace: namespace, name: query.Service, port: query.Port, key: query.key(namespace),
		retained: map[string]*endpoint{}, inFlight: map[target]int{}, changed: make(chan struct{}),
	}
	v.queue.turns = map[*turn]struct{}{}
	v.ctx, v.stop = context.WithCancel(ctx)
	context.AfterFunc(v.ctx, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.expireWait()
		v.queue.endTurns()
	})
	return v
}

// apply takes a complete state or the changes of one message.
func (v *view) apply(reset bool, changes []*wire.Change) {
	isLost := v.isLost
	v.isLost = false
	before, hadHealthy := v.healthy, len(v.healthy) > 0
	if reset {
		v.healthy, v.excluded, v.table = make(map[string]*endpoint, len(changes)), map[string]bool{}, nil
	}
	var timeout time.Duration
	hasArrival := false
	for _, change := range changes {
		id := change.Instance.InstanceId
		e := before[id]
		v.applyChange(change, e)
		if now := v.healthy[id]; now != nil {
			hasArrival = hasArrival || now != e
		} else if hadHealthy && e != nil {
			timeout = max(timeout, v.waitAfter(change, e))
		}
		if reset {
			delete(before, id)
		}
	}
	if reset {
		for id, e := range before {
			if !isLost {
				timeout = max(timeout, v.waitAfter(&wire.Change{Kind: wire.Change_REMOVE}, e))
			} else if !v.healthyOnly {
				e.Probation, v.retained[id] = true, e
			}
		}
	}
	if len(v.healthy) == 0 && hadHealthy {
		v.queue.endTurns()
		v.startWait(timeout)
	} else if hasArrival && v.wait != nil {
		v.epoch++
	}
	v.giveTurns()
	v.notify()
}

func (v *view) applyChange(change *wire.Change, wasHealthy *endpoint) {
	record, instance := change.Instance, fromWire(change.Instance)
	if v.port != "" {
		instance.Port = instance.Ports[v.port]
	}
	id, isPut := instance.ID, change.Kind == wire.Change_PUT
	e := cmp.Or(wasHealthy, v.retained[id])
	delete(v.healthy, id)
	delete(v.retained, id)
	delete(v.excluded, id)
	if isPut && record.Status == wire.Status_HEALTHY && instance.Port != 0 {
		if e == nil || e.generation != record.Generation || targetOf(e.Instance) != targetOf(instance) {
			e = &endpoint{generation: record.Generation}
		}
		e.Instance, e.subset = instance, record.Subset
		e.lastResort, e.remaining = record.Condition == "last_resort", retention
		v.healthy[id] = e
		v.markChanged(id)
		return
	}
	if isPut {
		v.excluded[id] = true
	}
	if e != nil {
		v.markChanged(id)
	}
}

func (v *view) ageRetained(elapsed time.Duration) {
	for _, e := range v.retained {
		if e.remaining -= elapsed; e.remaining <= 0 {
			v.dropIfRetained(e)
		}
	}
}

func (v *view) dropIfRetained(e *endpoint) {
	if v.retained[e.ID] == e {
		delete(v.retained, e.ID)
		v.markChanged(e.ID)
		v.notify()
	}
}

func (v *view) dropCached() {
	if v.fromCache {
		v.fromCache, v.healthy, v.table, v.confirmed = false, nil, nil, time.Time{}
	}
}

func (v *view) markChanged(id string) {
	if v.table != nil && len(v.changedIDs) <= len(v.table.endpoints) {
		v.changedIDs = append(v.changedIDs, id)
	} else {
		v.table = nil
	}
}

// currentTable returns the same table until the list changes.
func (v *view) currentTable() *table {
	var endpoints []*endpoint
	switch {
	case v.table == nil:
		endpoints = slices.AppendSeq(slices.Collect(maps.Values(v.healthy)), maps.Values(v.retained))
		slices.SortFunc(endpoints, func(a, b *endpoint) int { return cmp.Compare(a.ID, b.ID) })
	case len(v.changedIDs) > 0:
		endpoints = v.mergeChanges(v.table.endpoints)
	default:
		return v.table
	}
	v.table, v.changedIDs = &table{endpoints, make([]int64, len(endpoints))}, nil
	var total int64
	for at, e := range endpoints {
		total += int64(e.Weight)
		v.table.cumulative[at] = total
	}
	return v.table
}

// mergeChanges returns a copy of a sorted list that has the current endpoint of each changed ID.
func (v *view) mergeChanges(rest []*endpoint) []*endpoint {
	merged := make([]*endpoint, 0, len(rest)+len(v.changedIDs))
	slices.Sort(v.changedIDs)
	for _, id := range slices.Compact(v.changedIDs) {
		at, isListed := slices.BinarySearchFunc(rest, id, func(e *endpoint, id string) int { return cmp.Compare(e.ID, id) })
		merged, rest = append(merged, rest[:at]...), rest[at:]
		if isListed {
			rest = rest[1:]
		}
		if e := cmp.Or(v.healthy[id], v.retained[id]); e != nil {
			merged = append(merged, e)
		}
	}
	return append(merged, rest...)
}

func (v *view) noInstanceError() error {
	reason := "no matching instance is registered in the namespace " + v.namespace
	if v.unreadable {
		reason = fmt.Sprintf("the grant does not cover %s: it needs read:%s/%[1]s", v.name, v.namespace)
	} else if len(v.healthy) > 0 {
		reason = "connections are refused"
	} else if v.fromCache {
		reason = "the registry is unavailable, and the cache file lists none"
	} else if len(v.excluded) > 0 && v.port != "" {
		reason = fmt.Sprintf("%d registered, but none is healthy with a port named %s", len(v.excluded), v.port)
	} else if len(v.excluded) > 0 {
		reason = fmt.Sprintf("%d registered: see `rollcall explain --service %s`", len(v.excluded), v.name)
	}
	return fmt.Errorf("%w of %s: %s", ErrNoInstance, v.name, reason)
}

// acknowledgement covers the revision, except for removed instances that are still in use.
func (v *view) acknowledgement(revision uint64) *wire.WatchRequest {
	const maxInUse = 256
	var ids []string
	for t := range v.inFlight {
		if !v.isHealthy(t) {
			ids = append(ids, t.id)
		}
	}
	if len(ids) == 0 {
		return &wire.WatchRequest{Acknowledge: revision}
	}
	if len(ids) > maxInUse {
		ids = []string{"*"}
	}
	return &wire.WatchRequest{Partial: &wire.PartialAcknowledgement{Revision: revision, InUse: ids}}
}

func (v *view) isHealthy(t target) bool {
	e := v.healthy[t.id]
	return e != nil && targetOf(e.Instance) == t
}

func (v *view) notify() {
	close(v.changed)
	v.changed = make(chan struct{})
}
