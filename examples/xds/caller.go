// Calls a gRPC server twice a second. Usage: caller xds:///payment
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	_ "google.golang.org/grpc/xds" // Registers the xds:/// scheme.
)

func call(payment health.HealthClient) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	response, err := payment.Check(ctx, &health.HealthCheckRequest{})
	if err != nil {
		return "failed: " + err.Error()
	}
	return response.Status.String()
}

func main() {
	channel, err := grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	payment := health.NewHealthClient(channel)
	for {
		fmt.Println(call(payment))
		time.Sleep(500 * time.Millisecond)
	}
}
