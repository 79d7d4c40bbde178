// The load of the Consul benchmark through Consul's own Go client, which decodes every response. It
// prints the results as JSON.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
)

const (
	changes = 9
	// The server has parked all blocking queries after this long.
	parkTime = 700 * time.Millisecond
)

var (
	address  = flag.String("address", "", "the server's HTTP address")
	prefix   = flag.String("prefix", "bench", "prefix of the service names")
	inFlight = flag.Int("in-flight", 64, "concurrent requests")
	watchers = flag.Int("watchers", 1000, "blocking queries")
	duration = flag.Duration("duration", 5*time.Second, "length of each throughput measurement")
)

// connect returns a client with its own connection.
func connect() *api.Client {
	client, err := api.NewClient(&api.Config{Address: *address})
	check(err)
	return client
}

// The content matches register in workloads/consul.ts.
func register(client *api.Client, service string, n int, version string) {
	id := fmt.Sprintf("%s-%d", service, n)
	_, err := client.Catalog().Register(&api.CatalogRegistration{
		Node:    fmt.Sprintf("host-%d", n%100),
		Address: fmt.Sprintf("127.1.0.%d", n%100+1),
		Service: &api.AgentService{
			ID: id, Service: service, Port: 8080,
			Tags: []string{"primary"}, Meta: map[string]string{"version": version},
		},
		Check: &api.AgentCheck{CheckID: "service:" + id, Name: "ready", ServiceID: id, Status: "passing"},
	}, nil)
	check(err)
}

// list returns the index of the result.
func list(client *api.Client, service string, size int, options api.QueryOptions) uint64 {
	entries, meta, err := client.Health().Service(service, "", true, &options)
	check(err)
	if len(entries) != size {
		log.Fatalf("%s lists %d of %d instances", service, len(entries), size)
	}
	return meta.LastIndex
}

func populate(size int) string {
	service, client := fmt.Sprintf("%s-listed-%d", *prefix, size), connect()
	for n := range size {
		register(client, service, n, "initial")
	}
	return service
}

func perSecond(call func(client *api.Client, n int)) float64 {
	var calls atomic.Int64
	var callers sync.WaitGroup
	began := time.Now()
	for range *inFlight {
		callers.Go(func() {
			for client := connect(); time.Since(began) < *duration; {
				call(client, int(calls.Add(1)))
			}
		})
	}
	callers.Wait()
	return float64(calls.Load()) / time.Since(began).Seconds()
}

// fanOut returns the median milliseconds from the start of a write to the last watcher's result.
func fanOut(service string, size int) float64 {
	writer, clients := connect(), make([]*api.Client, *watchers)
	for n := range clients {
		clients[n] = connect()
		list(clients[n], service, size, api.QueryOptions{})
	}
	latencies := make([]float64, changes)
	for change := range latencies {
		options := api.QueryOptions{WaitIndex: list(writer, service, size, api.QueryOptions{})}
		var waiting sync.WaitGroup
		for _, client := range clients {
			waiting.Go(func() { list(client, service, size, options) })
		}
		time.Sleep(parkTime)
		began := time.Now()
		register(writer, service, 0, strconv.Itoa(change))
		waiting.Wait()
		latencies[change] = time.Since(began).Seconds() * 1000
	}
	slices.Sort(latencies)
	return latencies[changes/2]
}

func main() {
	flag.Parse()
	rates := map[string]float64{}
	for _, size := range []int{10, 100} {
		service := populate(size)
		rates[fmt.Sprintf("lists of %d", size)] = perSecond(func(client *api.Client, _ int) {
			list(client, service, size, api.QueryOptions{RequireConsistent: true})
		})
	}
	fanOutMs := fanOut(populate(10), 10)
	rates["registrations"] = perSecond(func(client *api.Client, n int) {
		register(client, fmt.Sprintf("%s-written-%d", *prefix, n%97), n, "initial")
	})
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"rates": rates, "fanOutMs": fanOutMs}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
