// Simulates a fleet with grpc-go. Each process has its own connection, one instance with heartbeats,
// and three watches that decode every record. It reads commands from standard input, one per line.
// It prints a line when it has begun a command, and then the result as JSON.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	pb "peer/rollcallv1"
)

const (
	// All processes watch the shared service.
	sharedService   = "shared"
	sharedInstances = 50
	commandTimeout  = 5 * time.Minute
	instanceHost    = "127.2.30.40"
)

var (
	system      = flag.String("system", "rollcall", "rollcall or etcd")
	endpoints   = flag.String("endpoints", "", "client addresses, separated by commas")
	httpURL     = flag.String("http", "", "URL of a node, to send heartbeats and lists over HTTP")
	inFlight    = flag.Int("in-flight", 0, "number of calls that offer keeps open without a rate")
	processes   = flag.Int("processes", 3000, "number of simulated processes in the whole fleet")
	shards      = flag.Int("shards", 1, "number of generators that share the fleet")
	shard       = flag.Int("shard", 0, "position of this generator; the first one makes the changes")
	serviceSize = flag.Int("service-size", 90, "instances per service")
	ttl         = flag.Duration("ttl", 30*time.Second, "TTL of the instances")

	// The defaults are those of grpc-go.
	connectTimeout = flag.Duration("connect-timeout", 20*time.Second, "timeout of a connection attempt")
	maxBackoff     = flag.Duration("max-backoff", backoff.DefaultConfig.MaxDelay, "longest delay between attempts")

	instancePort = listen()

	// clients has one connection for each process of this generator.
	clients []client

	ctx        = withToken(context.Background())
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
	Served     int64  `json:"served"`
	Unfinished int64  `json:"unfinished"`
	Errors     int    `json:"errors"`
	Expired    int    `json:"expired"`
	FirstError string `json:"firstError"`
}

// connect uses the first node that accepts the connection, in a random order.
func connect() client {
	all := strings.Split(*endpoints, ",")
	var state resolver.State
	for _, at := range rand.Perm(len(all)) {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: all[at]})
	}
	nodes := manual.NewBuilderWithScheme("fleet")
	nodes.InitialState(state)
	delays := backoff.DefaultConfig
	delays.BaseDelay, delays.MaxDelay = min(delays.BaseDelay, *maxBackoff), *maxBackoff
	connection := must(grpc.NewClient("fleet:///127.0.0.1", grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(transport()), grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: delays, MinConnectTimeout: *connectTimeout}),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true))))
	if *system == "etcd" {
		return &etcd{ClientConn: connection}
	}
	if *httpURL != "" {
		return overHTTP{rollcall{connection}}
	}
	return rollcall{connection}
}

// listen opens the port of all instances, which the nodes probe, and returns its number.
func listen() uint32 {
	listener := must(net.Listen("tcp", instanceHost+":0"))
	go func() {
		for {
			if connection, err := listener.Accept(); err == nil {
				connection.Close()
			}
		}
	}()
	return uint32(listener.Addr().(*net.TCPAddr).Port)
}

// Apart from the port, the content matches instanceValue in payload.ts.
func instance(service string, n int, version int64) *pb.Instance {
	return &pb.Instance{
		ServiceName: service,
		InstanceId:  fmt.Sprintf("%s-%d", service, n),
		Host:        instanceHost,
		Port:        instancePort,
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
	own.TtlMs = uint32(ttl.Milliseconds())
	register := func() error { return c.register(own) }
	retry(register)
	pending.Add(-1)
	time.Sleep(rand.N(*ttl / 3))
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
			time.Sleep(*ttl / 3)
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

func serviceName(n int) string {
	return fmt.Sprintf("service-%d", n%max(1, *processes / *serviceSize))
}

func start() {
	for n := *shard; n < *processes; n += *shards {
		c := connect()
		clients = append(clients, c)
		pending.Add(4)
		go keepRegistered(c, instance(serviceName(n), n, 0))
		for _, service := range []string{sharedService, serviceName(n + 1), serviceName(n + 2)} {
			go keepWatching(c, service)
		}
	}
}

// change updates instances of the shared service, at a rate of all of them per second.
func change(writer client, count int) {
	pending.Store(int64(count * len(clients)))
	if *shard != 0 {
		return
	}
	for n := range count {
		changed := instance(sharedService, n, round.Load())
		time.AfterFunc(time.Duration(n)*time.Second/sharedInstances, func() {
			retry(func() error { return writer.register(changed) })
		})
	}
}

// begin starts a command, which has ended when no event is pending.
func begin(writer client, command []string) (served int64) {
	switch command[0] {
	case "prepare":
		for n := *shard; n < sharedInstances; n += *shards {
			retry(func() error { return writer.register(instance(sharedService, n, 0)) })
		}
	case "start":
		pending.Store(1)
		go func() {
			start()
			pending.Add(-1)
		}()
	case "change":
		change(writer, 1)
	case "burst":
		change(writer, sharedInstances)
	case "heartbeats":
		pending.Store(int64(len(clients)))
		beatRound.Store(round.Load())
	case "offer":
		return offer(must(strconv.Atoi(command[1])), must(time.ParseDuration(command[2])))
	default:
		log.Fatalf("unknown command %q", command)
	}
	return 0
}

func main() {
	flag.Parse()
	writer := connect()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		round.Add(1)
		began := time.Now()
		served := begin(writer, strings.Fields(lines.Text()))
		fmt.Println("begun")
		for pending.Load() > 0 && time.Since(began) < commandTimeout {
			time.Sleep(5 * time.Millisecond)
		}
		failures.Lock()
		failures.Served, failures.Unfinished = served, pending.Load()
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
