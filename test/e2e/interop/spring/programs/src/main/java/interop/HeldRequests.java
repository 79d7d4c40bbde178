package interop;

import local.rollcall.Rollcall;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

/** Reports the requests that wait for a successor. */
@ConditionalOnProperty(name = "rollcall.enabled", matchIfMissing = true)
@RestController
record HeldRequests(Rollcall rollcall) {
  @PostMapping("/held")
  int held() {
    return rollcall.watch("pay").held();
  }
}
