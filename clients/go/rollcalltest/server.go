package rollcalltest

import (
	"cmp"
	"path"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"rollcall.local/rollcall/internal/wire"
)

// A record's Status is the one that the instance has set.
type record struct {
	*wire.Instance
	reports map[string]wire.CheckStatus
}

type watcher struct {
	stream   grpc.ServerStream
	selector *wire.Selector
	applied  uint64
	inUse    []string
}

func (r *Registry) handle(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	if path.Base(method) == "Watch" {
		return r.watch(stream)
	}
	request := map[string]proto.Message{
		"Status": &wire.StatusRequest{}, "Heartbeat": &wire.HeartbeatRequest{},
		"Register": &wire.RegisterRequest{}, "Deregister": &wire.DeregisterRequest{},
		"SetStatus": &wire.SetStatusRequest{}, "ReportCheck": &wire.ReportCheckRequest{},
		"GetInstance": &wire.GetInstanceRequest{},
	}[path.Base(method)]
	if request == nil {
		return status.Errorf(codes.Unimplemented, "rollcalltest does not implement %s", method)
	}
	if err := stream.RecvMsg(request); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return stream.SendMsg(r.respond(request))
}

// respond requires the lock, as do publish and sendState.
func (r *Registry) respond(request proto.Message) proto.Message {
	update := func(id string, generation uint64, change func(*record)) {
		if one := r.records[id]; one != nil && one.Generation == generation {
			change(one)
			r.publish()
		}
	}
	switch request := request.(type) {
	case *wire.RegisterRequest:
		one := &record{request.Instance, map[string]wire.CheckStatus{}}
		one.Generation, one.Weight = r.revision, cmp.Or(one.Weight, 100)
		one.Status = cmp.Or(wire.Status(wire.Status_value[one.Lifecycle.String()]), wire.Status_HEALTHY)
		r.records[one.InstanceId] = one
		r.publish()
		return &wire.RegisterResponse{Generation: one.Generation, HeartbeatIntervalMs: 10_000}
	case *wire.SetStatusRequest:
		update(request.InstanceId, request.Generation, func(one *record) { one.Status = request.Status })
		return &wire.SetStatusResponse{}
	case *wire.ReportCheckRequest:
		update(request.InstanceId, request.Generation, func(one *record) { one.reports[request.Check] = request.Status })
		return &wire.ReportCheckResponse{}
	case *wire.DeregisterRequest:
		update(request.InstanceId, request.Generation, func(one *record) { delete(r.records, one.InstanceId) })
		response := &wire.DeregisterResponse{}
		for w := range r.watchers {
			if slices.Contains(w.inUse, request.InstanceId) {
				response.WatchersPending++
			}
		}
		return response
	case *wire.GetInstanceRequest:
		if one := r.records[request.InstanceId]; one != nil {
			return &wire.GetInstanceResponse{Instance: one.listed()}
		}
		return &wire.GetInstanceResponse{}
	case *wire.HeartbeatRequest:
		return &wire.HeartbeatResponse{}
	}
	return &wire.StatusResponse{}
}

func (r *Registry) publish() {
	r.revision++
	revision := r.revision
	for w := range r.watchers {
		r.sendState(w)
	}
	for w := range r.watchers {
		for r.watchers[w] && w.applied < revision {
			r.changed.Wait()
		}
	}
}

func (r *Registry) sendState(w *watcher) {
	message := &wire.WatchResponse{Revision: r.revision, Reset_: true}
	for _, one := range r.records {
		if one.matches(w.selector) {
			message.Changes = append(message.Changes, &wire.Change{Kind: wire.Change_PUT, Instance: one.listed()})
		}
	}
	_ = w.stream.SendMsg(message) // RecvMsg reports a broken stream.
}

func (r *Registry) watch(stream grpc.ServerStream) error {
	w := &watcher{stream: stream}
	for {
		var request wire.WatchRequest
		err := stream.RecvMsg(&request)
		r.mu.Lock()
		w.applied, w.inUse = max(request.Acknowledge, request.Partial.GetRevision()), request.Partial.GetInUse()
		if err != nil {
			delete(r.watchers, w)
		} else if w.selector == nil {
			w.selector, r.watchers[w] = request.Selector, true
			r.sendState(w)
			go r.sendProgress(w)
		}
		r.changed.Broadcast()
		r.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

func (r *Registry) sendProgress(w *watcher) {
	for {
		select {
		case <-w.stream.Context().Done():
			return
		case <-time.After(2 * time.Second):
			r.mu.Lock()
			_ = w.stream.SendMsg(&wire.WatchResponse{Revision: r.revision})
			r.mu.Unlock()
		}
	}
}

func (one *record) listed() *wire.Instance {
	instance := proto.CloneOf(one.Instance)
	instance.Status = one.status()
	return instance
}

func (one *record) status() wire.Status {
	result := one.Status
	for _, check := range one.Checks {
		if check.GetReported() != nil && one.Status == wire.Status_HEALTHY {
			switch cmp.Or(one.reports[check.Name], check.InitialStatus) {
			case wire.CheckStatus_CRITICAL:
				return wire.Status_UNHEALTHY
			case wire.CheckStatus_CHECK_STATUS_UNSPECIFIED:
				result = wire.Status_STARTING
			}
		}
	}
	return result
}

func (one *record) matches(s *wire.Selector) bool {
	for key, want := range s.Metadata {
		if value, ok := one.Metadata[key]; !ok || value != want {
			return false
		}
	}
	is := func(value, want string) bool { return want == "" || value == want }
	return slices.Contains(s.Services, one.ServiceName) &&
		is(one.Version, s.Version) && is(one.Region, s.Region) && is(one.Zone, s.Zone) &&
		!slices.ContainsFunc(s.Tags, func(tag string) bool { return !slices.Contains(one.Tags, tag) })
}
