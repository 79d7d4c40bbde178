// The parts of the driver that release 0.4.0 cannot compile. The traffic suite also builds that one.
package main

import (
	"net/http"

	"rollcall.local/rollcall"
)

func init() {
	newTransport = func(d *driver) http.RoundTripper { return d.client.Transport(nil) }
	withCheckHost = func(host string) rollcall.RegisterOption {
		return rollcall.WithCheck(rollcall.Check{HTTP: &rollcall.HTTPCheck{Path: "/healthz", Host: host}})
	}
}
