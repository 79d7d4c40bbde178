// The routes of exchanges.ts on Tomcat, configured as Spring Boot does on Kubernetes. Argument: the
// port.
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.websocket.OnMessage;
import jakarta.websocket.server.ServerEndpoint;
import java.io.File;
import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.catalina.servlets.DefaultServlet;
import org.apache.catalina.startup.Tomcat;
import org.apache.catalina.valves.RemoteIpValve;
import org.apache.tomcat.websocket.server.WsSci;

public class Server extends HttpServlet {
  @ServerEndpoint("/socket")
  public static class Socket {
    @OnMessage(maxMessageSize = 1 << 20)
    public String echo(String text) {
      return text;
    }
  }

  @Override
  protected void service(HttpServletRequest request, HttpServletResponse response) throws IOException {
    var path = request.getRequestURI().split("/");
    var out = response.getOutputStream();
    switch (path[1]) {
      case "echo" -> {
        var body = request.getInputStream().readAllBytes();
        var target = request.getRequestURI() + "?" + request.getQueryString();
        response.addHeader("seen-request", request.getMethod() + " " + target);
        for (var name : Set.copyOf(Collections.list(request.getHeaderNames())))
          for (var value : Collections.list(request.getHeaders(name)))
            response.addHeader("seen-" + name, value);
        response.setContentLength(body.length);
        out.write(body);
      }
      case "status" -> response.setStatus(Integer.parseInt(path[2]));
      case "redirect" -> response.sendRedirect("/echo");
      case "cookies" -> {
        for (var name : List.of("a", "b")) {
          response.addHeader("Set-Cookie", name + "=1; Path=/cookies; Expires=Fri, 01 Jan 2100 00:00:00 GMT");
          response.addHeader("Repeated", name);
        }
      }
      case "chunks" -> {
        for (int index = 0; index < 100; index++) {
          out.print((index + ",").repeat(1000));
          out.flush();
        }
      }
      case "events" -> {
        request.startAsync().setTimeout(0);
        response.setContentType("text/event-stream");
        out.print("data: first\n\ndata: second\n\n");
        out.flush();
      }
      case "truncated" -> {
        out.print("start");
        out.flush();
        throw new IllegalStateException("truncated");
      }
      case "port" -> out.print(request.getRemotePort());
      default -> response.sendError(404);
    }
  }

  public static void main(String[] args) throws Exception {
    var tomcat = new Tomcat();
    tomcat.setPort(Integer.parseInt(args[0]));
    Map.of(
            "address", "127.0.0.1",
            "compression", "on",
            "useSendfile", "false",
            "continueResponseTiming", "onRead",
            "keepAliveTimeout", "-1",
            "maxKeepAliveRequests", "-1")
        .forEach(tomcat.getConnector()::setProperty);
    var forwarded = new RemoteIpValve();
    forwarded.setPortHeader("X-Forwarded-Port");
    forwarded.setHostHeader("X-Forwarded-Host");
    tomcat.getEngine().getPipeline().addValve(forwarded);
    var context = tomcat.addContext("", new File(".").getCanonicalPath());
    context.setUseRelativeRedirects(false);
    context.addMimeMapping("txt", "text/plain");
    context.addServletContainerInitializer(new WsSci(), Set.of(Socket.class));
    Tomcat.addServlet(context, "files", new DefaultServlet()).addMapping("/files/*");
    var routes = Tomcat.addServlet(context, "routes", new Server());
    routes.setAsyncSupported(true);
    routes.addMapping("/");
    tomcat.start();
    tomcat.getServer().await();
  }
}
