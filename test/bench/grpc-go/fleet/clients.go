// The calls of one simulated process, on Rollcall and on etcd.
package main

import (
	"context"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	pb "peer/rollcallv1"
)

// A position is where a watch resumes.
type position struct {
	token    string
	revision int64
}

type client interface {
	// register gives the instance a lease, unless it is permanent.
	register(instance *pb.Instance) error
	// heartbeats opens a stream, and returns the function that sends one heartbeat on it.
	heartbeats(ctx context.Context, id string) (func() error, error)
	// watch delivers the state and then the changes, until the stream fails.
	watch(service string, from *position, deliver func([]*pb.Instance)) error
}

type rollcall struct{ *grpc.ClientConn }

func (c rollcall) register(instance *pb.Instance) error {
	request := &pb.RegisterRequest{Instance: instance, SelfRegistered: !instance.Permanent}
	return c.Invoke(ctx, "/rollcall.v1.Registry/Register", request, &pb.RegisterResponse{})
}

func (c rollcall) heartbeats(ctx context.Context, id string) (func() error, error) {
	stream, err := c.NewStream(ctx, bidi, "/rollcall.v1.Registry/HeartbeatStream")
	return func() error {
		// RecvMsg reports the cause if SendMsg fails.
		beats := []*pb.Beat{{InstanceId: id, SelfRegistered: true}}
		_ = stream.SendMsg(&pb.HeartbeatRequest{Beats: beats})
		response := &pb.HeartbeatResponse{}
		if err := stream.RecvMsg(response); err != nil || len(response.Failures) == 0 {
			return err
		}
		return errExpired
	}, err
}

func (c rollcall) watch(service string, from *position, deliver func([]*pb.Instance)) error {
	stream, err := c.NewStream(ctx, bidi, "/rollcall.v1.Registry/Watch")
	if err != nil {
		return err
	}
	selector := &pb.Selector{Services: []string{service}}
	_ = stream.SendMsg(&pb.WatchRequest{Selector: selector, ResumeToken: from.token})
	for {
		response := &pb.WatchResponse{}
		if err := stream.RecvMsg(response); err != nil {
			return err
		}
		from.token = response.ResumeToken
		var instances []*pb.Instance
		for _, change := range response.Changes {
			instances = append(instances, change.Instance)
		}
		deliver(instances)
	}
}

type etcd struct {
	*grpc.ClientConn
	lease int64
}

func (c *etcd) register(instance *pb.Instance) error {
	key := []byte(instance.ServiceName + "/" + instance.InstanceId)
	put := &etcdpb.PutRequest{Key: key, Value: must(proto.Marshal(instance))}
	if !instance.Permanent {
		request := &etcdpb.LeaseGrantRequest{TTL: int64(ttl.Seconds())}
		lease, err := etcdpb.NewLeaseClient(c.ClientConn).LeaseGrant(ctx, request)
		if err != nil {
			return err
		}
		c.lease, put.Lease = lease.ID, lease.ID
	}
	_, err := etcdpb.NewKVClient(c.ClientConn).Put(ctx, put)
	return err
}

func (c *etcd) heartbeats(ctx context.Context, _ string) (func() error, error) {
	stream, err := etcdpb.NewLeaseClient(c.ClientConn).LeaseKeepAlive(ctx)
	return func() error {
		_ = stream.Send(&etcdpb.LeaseKeepAliveRequest{ID: c.lease})
		if response, err := stream.Recv(); err != nil || response.TTL > 0 {
			return err
		}
		return errExpired
	}, err
}

// An etcd watch has no initial state, so a range request precedes it.
func (c *etcd) watch(service string, from *position, deliver func([]*pb.Instance)) error {
	key, end := []byte(service+"/"), []byte(service+"0")
	var instances []*pb.Instance
	decode := func(value []byte) {
		instance := &pb.Instance{}
		check(proto.Unmarshal(value, instance))
		instances = append(instances, instance)
	}
	revision := from.revision
	if revision == 0 {
		request := &etcdpb.RangeRequest{Key: key, RangeEnd: end}
		state, err := etcdpb.NewKVClient(c.ClientConn).Range(ctx, request)
		if err != nil {
			return err
		}
		for _, pair := range state.Kvs {
			decode(pair.Value)
		}
		revision = state.Header.Revision
	}
	stream, err := etcdpb.NewWatchClient(c.ClientConn).Watch(ctx)
	if err != nil {
		return err
	}
	create := &etcdpb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: revision + 1}
	union := &etcdpb.WatchRequest_CreateRequest{CreateRequest: create}
	_ = stream.Send(&etcdpb.WatchRequest{RequestUnion: union})
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, event := range response.Events {
			decode(event.Kv.Value)
			revision = event.Kv.ModRevision
		}
		deliver(instances)
		from.revision, instances = revision, nil
	}
}
