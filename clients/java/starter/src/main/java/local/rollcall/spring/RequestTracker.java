package local.rollcall.spring;

import java.io.IOException;
import local.rollcall.Call;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.CompletionContext;
import org.springframework.cloud.client.loadbalancer.LoadBalancerLifecycle;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;
import org.springframework.cloud.client.loadbalancer.ResponseData;
import org.springframework.http.client.ClientHttpResponse;

/** Reports the start and end of each load-balanced request to its choice. */
final class RequestTracker implements LoadBalancerLifecycle<Object, Object, ServiceInstance> {
  @Override
  public void onStart(Request<Object> request) {}

  @Override
  public void onStartRequest(Request<Object> request, Response<ServiceInstance> response) {
    if (response != null && response.getServer() instanceof Choice choice) {
      choice.start();
    }
  }

  @Override
  public void onComplete(CompletionContext<Object, ServiceInstance, Object> context) {
    Response<ServiceInstance> response = context.getLoadBalancerResponse();
    if (response != null && response.getServer() instanceof Choice choice) {
      choice.complete(call -> report(context, call));
    }
  }

  private static void report(CompletionContext<Object, ?, ?> context, Call call) {
    Object response = context.getClientResponse();
    if (context.status() != CompletionContext.Status.SUCCESS) {
      call.fail(context.getThrowable());
    } else if (response instanceof ResponseData data && data.getHttpStatus() != null) {
      call.respond(data.getHttpStatus().value());
    } else if (response instanceof ClientHttpResponse unread) {
      // Spring reports a success if it cannot read the status.
      try {
        call.respond(unread.getStatusCode().value());
      } catch (IOException e) {
        call.fail(e);
      }
    } else {
      call.respond(200);
    }
  }
}
