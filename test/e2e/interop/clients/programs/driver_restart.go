// The parts of the driver that release 0.6.0 cannot compile.
package main

import (
	"context"
	"log"
	"time"

	"rollcall.local/rollcall"
)

func init() {
	withRestartTimeout = rollcall.WithRestartTimeout
	laterCommands["waitHealthy"] = func(d *driver) any { return d.me.WaitHealthy(context.Background()) == nil }
	laterCommands["reportHeld"] = func(d *driver) any {
		go func(service *rollcall.Service) {
			for last := 0; ; time.Sleep(5 * time.Millisecond) {
				if held := service.Held(); held != last {
					last = held
					log.Print("holding ", held)
				}
			}
		}(d.watched)
		return nil
	}
}
