package rollcall_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log"
	"net"
	"net/http"
	"os/signal"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"rollcall.local/rollcall"
)

var (
	client    *rollcall.Client
	privateCA *x509.CertPool
)

// A server that stays registered while it runs, and drains on SIGTERM.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	listener, err := net.Listen("tcp", ":8080")
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{}
	go server.Serve(listener)
	defer server.Shutdown(context.Background())

	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	_, err = client.RegisterInBackground(rollcall.Instance{Service: "payment"}, rollcall.WithListener(listener))
	if err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
}

func ExampleClient_Transport() {
	base := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: privateCA}, IdleConnTimeout: time.Minute}
	web := &http.Client{Transport: client.Transport(base)}
	response, err := web.Get("https://payment/charges")
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
}

func ExampleClient_DialOptions() {
	options := client.DialOptions(grpc.WithTransportCredentials(insecure.NewCredentials()))
	channel, err := grpc.NewClient("rollcall:///payment", options...)
	if err != nil {
		log.Fatal(err)
	}
	defer channel.Close()
}

func ExampleService_Do() {
	mail := client.Watch(rollcall.Query{Service: "mail"})
	err := mail.Do(context.Background(), func(ctx context.Context, instance rollcall.Instance) error {
		socket, err := new(net.Dialer).DialContext(ctx, "tcp", instance.Addr())
		if err != nil {
			return err
		}
		defer socket.Close()
		_, err = socket.Write([]byte("NOOP\r\n"))
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleWithCheck() {
	check := rollcall.WithCheck(rollcall.Check{
		HTTP:     &rollcall.HTTPCheck{Path: "/healthz", Host: "payment"},
		Interval: 2 * time.Second,
	})
	_, err := client.Register(context.Background(), rollcall.Instance{Service: "payment", Port: 8080}, check)
	if err != nil {
		log.Fatal(err)
	}
}
