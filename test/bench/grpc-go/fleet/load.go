// Calls that the processes make beside their heartbeats: nine lists for each registration.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	pb "peer/rollcallv1"
)

const callTimeout = 2 * time.Second

type caller interface {
	// call reports whether the call succeeded in time. It does not decode the response.
	call() bool
}

func (c rollcall) call() bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if rand.N(10) == 0 {
		written := instance(fmt.Sprintf("written-%d", rand.N(10)), rand.N(10), rand.Int64())
		written.Permanent = true
		request := &pb.RegisterRequest{Instance: written}
		return c.Invoke(ctx, "/rollcall.v1.Registry/Register", request, &emptypb.Empty{}) == nil
	}
	selector := &pb.Selector{Services: []string{serviceName(rand.N(*processes))}}
	request := &pb.ListInstancesRequest{Selector: selector}
	return c.Invoke(ctx, "/rollcall.v1.Registry/ListInstances", request, &emptypb.Empty{}) == nil
}

// offer starts calls at a fixed rate, whether or not earlier ones have ended. With a rate of 0, it
// keeps inFlight calls open instead. It returns the calls that succeeded within the period.
func offer(perSecond int, period time.Duration) int64 {
	var served atomic.Int64
	var calls sync.WaitGroup
	began := time.Now()
	count := func(c client) {
		if c.(caller).call() && time.Since(began) < period {
			served.Add(1)
		}
	}
	if perSecond == 0 {
		for n := range *inFlight {
			calls.Go(func() {
				for time.Since(began) < period {
					count(clients[n%len(clients)])
				}
			})
		}
	}
	for n := range perSecond * int(period.Seconds()) {
		time.Sleep(time.Duration(n)*time.Second/time.Duration(perSecond) - time.Since(began))
		calls.Go(func() { count(clients[rand.N(len(clients))]) })
	}
	calls.Wait()
	return served.Load()
}
