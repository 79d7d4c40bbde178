// The load of the watch benchmark through standard clients: grpc-go for Rollcall, and clientv3 for
// etcd. It prints "ready" before the first change, and then the latencies in milliseconds as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	pb "peer/rollcallv1"
)

const ttl = time.Hour

var (
	system      = flag.String("system", "rollcall", "rollcall or etcd")
	endpoints   = flag.String("endpoints", "", "client addresses, separated by commas")
	service     = flag.String("service", "watched", "service name")
	instances   = flag.Int("instances", 50, "instances of the service")
	watchers    = flag.Int("watchers", 10, "number of watchers")
	connections = flag.Int("connections", 9, "connections that the watchers share")
	perSecond   = flag.Int("per-second", 20, "changes per second")
	seconds     = flag.Int("seconds", 5, "duration")
	ctx         = withToken(context.Background())
)

// A client has one connection to one node.
type client interface {
	put(instance *pb.Instance)
	// watch returns once the watch is established.
	watch(onChange func(*pb.Instance))
}

type rollcall struct{ *grpc.ClientConn }

func (c rollcall) put(instance *pb.Instance) {
	request := &pb.RegisterRequest{Instance: instance}
	check(c.Invoke(ctx, "/rollcall.v1.Registry/Register", request, &pb.RegisterResponse{}))
}

func (c rollcall) watch(onChange func(*pb.Instance)) {
	kind := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	stream := must(c.NewStream(ctx, kind, "/rollcall.v1.Registry/Watch"))
	check(stream.SendMsg(&pb.WatchRequest{Selector: &pb.Selector{Services: []string{*service}}}))
	check(stream.RecvMsg(&pb.WatchResponse{}))
	go func() {
		for {
			response := &pb.WatchResponse{}
			check(stream.RecvMsg(response))
			for _, change := range response.Changes {
				onChange(change.Instance)
			}
		}
	}()
}

type etcd struct {
	*clientv3.Client
	lease clientv3.LeaseID
}

func (c etcd) put(instance *pb.Instance) {
	key := "/" + *service + "/" + instance.InstanceId
	must(c.Put(ctx, key, string(must(proto.Marshal(instance))), clientv3.WithLease(c.lease)))
}

func (c etcd) watch(onChange func(*pb.Instance)) {
	responses := c.Watch(ctx, "/"+*service+"/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			for _, event := range response.Events {
				instance := &pb.Instance{}
				check(proto.Unmarshal(event.Kv.Value, instance))
				onChange(instance)
			}
		}
	}()
}

func connect(count int) []client {
	addresses := strings.Split(*endpoints, ",")
	clients := make([]client, count)
	for n := range clients {
		address := addresses[n%len(addresses)]
		if *system == "etcd" {
			c := must(clientv3.New(clientv3.Config{Endpoints: []string{address}, TLS: tlsConfig()}))
			clients[n] = etcd{c, must(c.Grant(ctx, int64(ttl.Seconds()))).ID}
		} else {
			security := grpc.WithTransportCredentials(transport())
			clients[n] = rollcall{must(grpc.NewClient(address, security))}
		}
	}
	return clients
}

// The content matches instanceValue in payload.ts.
func instance(n int, version string) *pb.Instance {
	return &pb.Instance{
		ServiceName: *service,
		InstanceId:  fmt.Sprintf("%s-%d", *service, n%*instances),
		Host:        "127.2.30.40",
		Port:        8080,
		Metadata: map[string]string{
			"build":    "5f2c1a9e8d7b6c5a4f3e2d1c0b9a8f7e6d5c4b3a",
			"owner":    "payments-platform-team",
			"protocol": "grpc",
		},
		Tags:    []string{"blue", "canary"},
		Version: version,
		Region:  "eu-west-1",
		Zone:    "eu-west-1a",
		TtlMs:   uint32(ttl.Milliseconds()),
	}
}

func main() {
	flag.Parse()
	writers := connect(len(strings.Split(*endpoints, ",")))
	for n := range *instances {
		writers[n%len(writers)].put(instance(n, "initial"))
	}
	count := *perSecond * *seconds
	received := make([]atomic.Int64, count)
	started := make([]atomic.Pointer[time.Time], count)
	done := make(chan float64, count)
	readers := connect(*connections)
	for n := range *watchers {
		readers[n%len(readers)].watch(func(changed *pb.Instance) {
			change, err := strconv.Atoi(changed.Version)
			if err == nil && received[change].Add(1) == int64(*watchers) {
				done <- time.Since(*started[change].Load()).Seconds() * 1000
			}
		})
	}
	fmt.Println("ready")
	ticks := time.Tick(time.Second / time.Duration(*perSecond))
	for n := range count {
		<-ticks
		now := time.Now()
		started[n].Store(&now)
		go writers[n%len(writers)].put(instance(n, strconv.Itoa(n)))
	}
	latencies := make([]float64, count)
	for n := range latencies {
		select {
		case latencies[n] = <-done:
		case <-time.After(5 * time.Second):
			log.Fatal("a change did not reach every watcher within 5 s")
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(latencies))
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
