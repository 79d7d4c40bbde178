// The grpc-go client. For each input line "ID TARGET", it makes one call and prints "ID OUTCOME".
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	_ "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func call(id string, channel *grpc.ClientConn) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var name wrapperspb.StringValue
	if err := channel.Invoke(ctx, "/interop.Provider/Name", &wrapperspb.StringValue{}, &name); err != nil {
		fmt.Printf("%s error %d %q\n", id, status.Code(err), err.Error())
		return
	}
	fmt.Println(id, name.Value)
}

func main() {
	channels := map[string]*grpc.ClientConn{}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		id, target, _ := strings.Cut(lines.Text(), " ")
		if channels[target] == nil {
			options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
			if os.Getenv("RETRIES") == "" {
				options = append(options, grpc.WithDisableRetry())
			}
			channel, err := grpc.NewClient(target, options...)
			if err != nil {
				log.Fatal(err)
			}
			channels[target] = channel
		}
		go call(id, channels[target])
	}
}
