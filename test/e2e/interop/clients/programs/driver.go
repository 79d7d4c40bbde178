// The conformance driver of the Go client; see ../driver.ts.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"rollcall.local/rollcall"
)

type command struct {
	Op, Service, ID, Port string
	Tags                  []string
	TTLMs                 int
}

type driver struct {
	client  *rollcall.Client
	me      *rollcall.Registration
	watched *rollcall.Service
	web     http.Client
	url     string
	release func()
}

func main() {
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	d := driver{client: client}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for c := (command{}); in.Decode(&c) == nil; c = (command{}) {
		if result, err := d.run(context.Background(), c); err != nil {
			out.Encode(map[string]any{"error": err.Error()})
		} else {
			out.Encode(map[string]any{"result": result})
		}
	}
}

func (d *driver) run(ctx context.Context, c command) (result any, err error) {
	switch c.Op {
	case "register":
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.(http.Flusher).Flush() // A drain must wait for the body too.
			time.Sleep(20 * time.Millisecond)
			fmt.Fprint(w, "go")
		}))
		port := server.Listener.Addr().(*net.TCPAddr).Port
		instance := rollcall.Instance{Service: c.Service, ID: c.ID, Port: port, Tags: c.Tags}
		d.me, err = d.client.Register(ctx, instance, rollcall.WithTTL(time.Duration(c.TTLMs)*time.Millisecond))
	case "state":
		state := map[string]any{"id": d.me.ID(), "generation": d.me.Generation(), "fenced": false}
		select {
		case <-d.me.Fenced():
			state["fenced"] = true
		default:
		}
		return state, nil
	case "setDraining":
		err = d.me.SetStatus(ctx, rollcall.Draining)
	case "deregister":
		if err := d.me.Deregister(ctx); err != nil {
			log.Print(err)
			return false, nil
		}
		return true, nil
	case "watch":
		d.watched = d.client.Watch(rollcall.Query{Service: c.Service, Tags: c.Tags, Port: c.Port})
		d.web.Transport, d.url = d.watched.Transport(nil), "http://"+c.Service
	case "list":
		instances, err := d.watched.Instances(ctx)
		ids := []string{}
		for _, instance := range instances {
			ids = append(ids, instance.ID)
		}
		return ids, err
	case "sample":
		counts := map[int]int{}
		for range 4000 {
			instance, done, err := d.watched.Pick(ctx)
			if err != nil {
				return nil, err
			}
			counts[instance.Port]++
			done()
		}
		return counts, nil
	case "hold":
		_, d.release, err = d.watched.Pick(ctx)
	case "release":
		d.release()
	case "get":
		response, err := d.web.Get(d.url)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return string(body), err
	case "close":
		err = d.client.Close()
	}
	return nil, err
}
