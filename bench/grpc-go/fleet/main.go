// Simulates a fleet with grpc-go. Each process has its own connection, one instance with heartbeats,
// and three watches that decode every record. It reads commands from standard input, one per line,
// and prints one JSON result for each.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/protobuf/proto"
	pb "peer/rollcallv1"
)

const (
	ttl = 30 * time.Second
	// All processes watch the shared service.
	sharedService   = "shared"
	sharedInstances = 50
	serviceSize     = 10
	commandTimeout  = 2 * time.Minute
)

var (
	system    = flag.String("system", "rollcall", "rollcall or etcd")
	endpoints = flag.String("endpoints", "", "client addresses, separated by commas")
	processes = flag.Int("processes", 3000, "number of simulated processes")

	ctx        = context.Background()
	bidi       = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	errExpired = errors.New("the instance expired")

	// pending counts the events that the current command waits for, and round identifies it.
	pending, round, beatRound atomic.Int64
	failures                  struct {
		sync.Mutex
		result
	}
)

type result struct {
	Ms         float64 `json:"ms"`
	Unfinished int64   `json:"unfinished"`
	Errors     int     `json:"errors"`
	Expired    int     `json:"expired"`
	FirstError string  `json:"firstError"`
}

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
	request := &pb.RegisterRequest{Instance: instance}
	return c.Invoke(ctx, "/rollcall.v1.Registry/Register", request, &pb.RegisterResponse{})
}

func (c rollcall) heartbeats(ctx context.Context, id string) (func() error, error) {
	stream, err := c.NewStream(ctx, bidi, "/rollcall.v1.Registry/HeartbeatStream")
	return func() error {
		// RecvMsg reports the cause if SendMsg fails.
		_ = stream.SendMsg(&pb.HeartbeatRequest{Beats: []*pb.Beat{{InstanceId: id}}})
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

// The environment has the content of the TLS files, if the cluster uses TLS.
var transport = sync.OnceValue(func() credentials.TransportCredentials {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(os.Getenv("FLEET_CA"))) {
		return insecure.NewCredentials()
	}
	pair := must(tls.X509KeyPair([]byte(os.Getenv("FLEET_CERT")), []byte(os.Getenv("FLEET_KEY"))))
	return credentials.NewTLS(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}})
})

// connect uses the first node that accepts the connection, in a random order.
func connect() client {
	all := strings.Split(*endpoints, ",")
	var state resolver.State
	for _, at := range rand.Perm(len(all)) {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: all[at]})
	}
	nodes := manual.NewBuilderWithScheme("fleet")
	nodes.InitialState(state)
	connection := must(grpc.NewClient("fleet:///127.0.0.1", grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(transport()), grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true))))
	if *system == "etcd" {
		return &etcd{ClientConn: connection}
	}
	return rollcall{connection}
}

// The content matches instanceValue in payload.ts.
func instance(service string, n int, version int64) *pb.Instance {
	return &pb.Instance{
		ServiceName: service,
		InstanceId:  fmt.Sprintf("%s-%d", service, n),
		Host:        "10.20.30.40",
		Port:        8080,
		Metadata: map[string]string{
			"build":    "5f2c1a9e8d7b6c5a4f3e2d1c0b9a8f7e6d5c4b3a",
			"owner":    "payments-platform-team",
			"protocol": "grpc",
		},
		Tags:      []string{"blue", "canary"},
		Version:   strconv.FormatInt(version, 10),
		Region:    "eu-west-1",
		Zone:      "eu-west-1a",
		Permanent: service == sharedService,
	}
}

// retry repeats the call until it succeeds, and counts its failures.
func retry(call func() error) {
	for err := call(); err != nil; err = call() {
		failures.Lock()
		failures.Errors++
		if errors.Is(err, errExpired) {
			failures.Expired++
		}
		if failures.FirstError == "" {
			failures.FirstError = err.Error()
		}
		failures.Unlock()
		time.Sleep(rand.N(time.Second))
	}
}

func keepRegistered(c client, own *pb.Instance) {
	register := func() error { return c.register(own) }
	retry(register)
	pending.Add(-1)
	time.Sleep(rand.N(ttl / 3))
	var counted int64
	retry(func() error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		beat, err := c.heartbeats(ctx, own.InstanceId)
		for err == nil {
			current := beatRound.Load()
			if err = beat(); err != nil {
				break
			}
			if current > counted {
				counted = current
				pending.Add(-1)
			}
			time.Sleep(ttl / 3)
		}
		if errors.Is(err, errExpired) {
			retry(register)
		}
		return err
	})
}

func keepWatching(c client, service string) {
	var from position
	started := sync.OnceFunc(func() { pending.Add(-1) })
	versions := map[string]string{}
	retry(func() error {
		return c.watch(service, &from, func(instances []*pb.Instance) {
			started()
			current := strconv.FormatInt(round.Load(), 10)
			for _, one := range instances {
				if one.Version == current && versions[one.InstanceId] != current {
					versions[one.InstanceId] = current
					pending.Add(-1)
				}
			}
		})
	})
}

func start() {
	services := max(1, *processes/serviceSize)
	name := func(n int) string { return fmt.Sprintf("service-%d", n%services) }
	pending.Store(int64(4 * *processes))
	for n := range *processes {
		c := connect()
		go keepRegistered(c, instance(name(n), n, 0))
		for _, service := range []string{sharedService, name(n + 1), name(n + 2)} {
			go keepWatching(c, service)
		}
	}
}

// change updates instances of the shared service, at a rate of all of them per second.
func change(writer client, count int) {
	pending.Store(int64(count * *processes))
	for n := range count {
		changed := instance(sharedService, n, round.Load())
		time.AfterFunc(time.Duration(n)*time.Second/sharedInstances, func() {
			retry(func() error { return writer.register(changed) })
		})
	}
}

func main() {
	flag.Parse()
	if token := os.Getenv("FLEET_TOKEN"); token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
	}
	writer := connect()
	for n := range sharedInstances {
		retry(func() error { return writer.register(instance(sharedService, n, 0)) })
	}
	failures.result = result{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		round.Add(1)
		began := time.Now()
		switch lines.Text() {
		case "start":
			start()
		case "change":
			change(writer, 1)
		case "burst":
			change(writer, sharedInstances)
		case "heartbeats":
			pending.Store(int64(*processes))
			beatRound.Store(round.Load())
		default:
			log.Fatalf("unknown command %q", lines.Text())
		}
		for pending.Load() > 0 && time.Since(began) < commandTimeout {
			time.Sleep(time.Millisecond)
		}
		failures.Lock()
		failures.Ms, failures.Unfinished = time.Since(began).Seconds()*1000, pending.Load()
		check(json.NewEncoder(os.Stdout).Encode(failures.result))
		failures.result = result{}
		failures.Unlock()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
