// A client on net/http; see clients.ts for the protocol. With the arguments ADDRESS TARGET [HOST],
// a gateway that forwards to TARGET, with the caller's Host unless HOST is given.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"

	"github.com/coder/websocket"
)

type request struct {
	URL, Method, Upload        string
	Headers                    [][2]string
	Chunked, Expect, Websocket bool
	Take                       int64
}

type result struct {
	Status  int         `json:"status,omitzero"`
	Headers [][2]string `json:"headers,omitzero"`
	Body    []byte      `json:"body,omitzero"`
	Error   string      `json:"error,omitzero"`
}

func echo(address string, text []byte) (result, error) {
	ctx := context.Background()
	socket, _, err := websocket.Dial(ctx, address, nil)
	if err != nil {
		return result{}, err
	}
	defer socket.Close(websocket.StatusNormalClosure, "")
	socket.SetReadLimit(-1)
	if err := socket.Write(ctx, websocket.MessageText, text); err != nil {
		return result{}, err
	}
	_, body, err := socket.Read(ctx)
	return result{Status: 101, Body: body}, err
}

func send(r request) (result, error) {
	data, _ := os.ReadFile(r.Upload)
	if r.Websocket {
		return echo(r.URL, data)
	}
	sent, err := http.NewRequest(r.Method, r.URL, bytes.NewReader(data))
	if err != nil {
		return result{}, err
	}
	for _, header := range r.Headers {
		sent.Header.Add(header[0], header[1])
	}
	if host := sent.Header.Get("Host"); host != "" {
		sent.Host = host
	}
	if r.Chunked {
		sent.ContentLength = -1
	}
	if r.Expect {
		sent.Header.Set("Expect", "100-continue")
	}
	response, err := http.DefaultTransport.RoundTrip(sent)
	if err != nil {
		return result{}, err
	}
	defer response.Body.Close()
	got := result{Status: response.StatusCode}
	for name, values := range response.Header {
		for _, value := range values {
			got.Headers = append(got.Headers, [2]string{name, value})
		}
	}
	var body io.Reader = response.Body
	if r.Take > 0 {
		body = io.LimitReader(body, r.Take)
	}
	got.Body, err = io.ReadAll(body)
	return got, err
}

func gateway(address, target string, host []string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
	log.Fatal(http.ListenAndServe(address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(host) > 0 {
			r.Host = host[0]
		}
		proxy.ServeHTTP(w, r)
	})))
}

func main() {
	if len(os.Args) > 1 {
		gateway(os.Args[1], os.Args[2], os.Args[3:])
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		if err := input.Decode(&r); err != nil {
			log.Fatal(err)
		}
		got, err := send(r)
		if err != nil {
			got = result{Error: err.Error()}
		}
		if err := json.NewEncoder(os.Stdout).Encode(got); err != nil {
			log.Fatal(err)
		}
	}
}
