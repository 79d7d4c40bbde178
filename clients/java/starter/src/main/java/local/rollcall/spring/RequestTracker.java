package local.rollcall.spring;

import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.CompletionContext;
import org.springframework.cloud.client.loadbalancer.LoadBalancerLifecycle;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;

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
      choice.complete(context.status() == CompletionContext.Status.FAILED);
    }
  }
}
