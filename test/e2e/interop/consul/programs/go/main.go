// Uses Consul's api and api/watch packages. Arguments: the addresses of two nodes.
package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func value[T any](result T, err error) T {
	must(err)
	return result
}

func result[T any](result T, _ *api.QueryMeta, err error) T {
	return value(result, err)
}

func equal(actual, expected any) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprintf("%#v, expected %#v", actual, expected))
	}
}

func failsWith(code int, err error) {
	if status, ok := errors.AsType[api.StatusError](err); !ok || status.Code != code {
		panic(fmt.Sprintf("%v, expected status %d", err, code))
	}
}

func idsOf(entries []*api.ServiceEntry) string {
	var ids []string
	for _, entry := range entries {
		ids = append(ids, entry.Service.ID)
	}
	return strings.Join(ids, " ")
}

// startWatch runs a watch plan and returns a function that waits for a result with a description.
func startWatch[T any](params map[string]any, describe func(T) string) func(string) {
	plan := value(watch.Parse(params))
	var latest atomic.Value
	plan.Handler = func(_ uint64, result any) { latest.Store(describe(result.(T))) }
	go func() { must(plan.Run(os.Args[2])) }()
	return func(expected string) {
		deadline := time.Now().Add(time.Minute)
		for latest.Load() != expected && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
		equal(latest.Load(), expected)
	}
}

var (
	writer = value(api.NewClient(&api.Config{Address: os.Args[1]}))
	reader = value(api.NewClient(&api.Config{Address: os.Args[2]}))
	agent  = writer.Agent()

	passing = startWatch(map[string]any{"type": "service", "service": "web", "passingonly": true}, idsOf)
	tags    = startWatch(map[string]any{"type": "services"}, func(services map[string][]string) string {
		return strings.Join(services["web"], " ")
	})
	critical = startWatch(map[string]any{"type": "checks", "state": "critical"}, func(checks []*api.HealthCheck) string {
		var ids []string
		for _, check := range checks {
			ids = append(ids, check.CheckID)
		}
		return strings.Join(ids, " ")
	})
)

func register(health *atomic.Int32) {
	backend := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		response.WriteHeader(int(health.Load()))
	}))
	passing("")
	must(agent.ServiceRegisterOpts(&api.AgentServiceRegistration{
		ID: "web-1", Name: "web", Address: "127.0.0.1", Port: 8001,
		Tags: []string{"v1"}, Meta: map[string]string{"zone": "a"},
		Check: &api.AgentServiceCheck{TTL: "1h", DeregisterCriticalServiceAfter: "90m"},
	}, api.ServiceRegisterOpts{ReplaceExistingChecks: true}))
	critical("service:web-1")
	tags("v1")
	must(agent.UpdateTTL("service:web-1", "ready", api.HealthPassing))
	must(agent.ServiceRegister(&api.AgentServiceRegistration{
		ID: "web-2", Name: "web", Port: 8002, Tags: []string{"v2"},
		Checks: api.AgentServiceChecks{{CheckID: "http", Name: "http", HTTP: backend.URL, Interval: "500ms"}},
	}))
	passing("web-1 web-2")
	tags("v1 v2")
	fmt.Println("ok register and watch")
}

func discover() {
	options := &api.QueryOptions{UseCache: true, Near: "_agent", Filter: `Service.Meta.zone == "a"`}
	entries, meta, err := reader.Health().Service("web", "", true, options)
	must(err)
	equal(idsOf(entries), "web-1")
	equal(meta.KnownLeader && meta.LastIndex > 0, true)
	equal(entries[0].Checks.AggregatedStatus(), api.HealthPassing)
	equal(entries[0].Node.Node, value(reader.Agent().NodeName()))
	equal(result(reader.Catalog().Service("web", "v2", nil))[0].ServicePort, 8002)
	equal(result(reader.Agent().Service("web-1", nil)).Meta, map[string]string{"zone": "a"})
	equal(value(reader.Agent().Checks())["service:web-1"].Output, "ready")
	status, infos, err := reader.Agent().AgentHealthServiceByName("web")
	must(err)
	equal([]any{status, len(infos)}, []any{api.HealthPassing, 2})
	fmt.Println("ok discover")

	value(writer.Catalog().Register(&api.CatalogRegistration{
		Node: "external", Address: "127.0.0.1",
		Service: &api.AgentService{ID: "web-3", Service: "web", Port: 8003},
		Check:   &api.AgentCheck{CheckID: "outside", Name: "outside", ServiceID: "web-3", Status: api.HealthPassing},
	}, nil))
	passing("web-3 web-1 web-2")
	equal(result(reader.Catalog().NodeServiceList("external", nil)).Services[0].Port, 8003)
	value(writer.Catalog().Deregister(&api.CatalogDeregistration{Node: "external", ServiceID: "web-3"}, nil))
	passing("web-1 web-2")
	fmt.Println("ok catalog")
}

func changeHealth(health *atomic.Int32) {
	health.Store(http.StatusServiceUnavailable)
	critical("http")
	passing("web-1")
	health.Store(http.StatusOK)
	passing("web-1 web-2")
	fmt.Println("ok HTTP check")

	must(agent.CheckRegister(&api.AgentCheckRegistration{
		ID: "beat", Name: "beat", ServiceID: "web-1",
		AgentServiceCheck: api.AgentServiceCheck{TTL: "2s", Status: api.HealthPassing},
	}))
	critical("beat")
	passing("web-2")
	must(agent.CheckDeregister("beat"))
	passing("web-1 web-2")
	fmt.Println("ok TTL")

	must(agent.EnableServiceMaintenance("web-1", "upgrade"))
	passing("web-2")
	equal(result(reader.Health().Checks("web", nil)).AggregatedStatus(), api.HealthMaint)
	must(agent.DisableServiceMaintenance("web-1"))
	passing("web-1 web-2")
	fmt.Println("ok maintenance")
}

func provokeErrors() {
	failsWith(404, agent.UpdateTTL("service:unknown", "", api.HealthPassing))
	failsWith(400, agent.ServiceRegister(&api.AgentServiceRegistration{
		Name: "mesh", Connect: &api.AgentServiceConnect{Native: true},
	}))
	_, _, err := reader.Health().Service("web", "", false, &api.QueryOptions{Filter: "Service.Nothing == 1"})
	failsWith(400, err)
	held, err := value(writer.LockKey("leader")).Lock(nil)
	equal(held == nil && strings.Contains(err.Error(), "501"), true)
	_, _, readErr := reader.KV().Get("key", nil)
	failsWith(501, readErr)
	fmt.Println("ok errors")
}

func main() {
	var health atomic.Int32
	health.Store(http.StatusOK)
	register(&health)
	discover()
	changeHealth(&health)
	provokeErrors()
	must(agent.ServiceDeregister("web-1"))
	must(agent.ServiceDeregister("web-2"))
	passing("")
	tags("")
	fmt.Println("ok deregister")
}
