// Makes grpc-java use the certificate files that its xDS bootstrap file names (gRFC A65).
package example;

import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import io.grpc.xds.XdsCredentialsProvider;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;

public class BootstrapTls extends XdsCredentialsProvider {
  @Override
  protected ChannelCredentials newChannelCredentials(Map<String, ?> config) {
    try {
      return TlsChannelCredentials.newBuilder()
          .trustManager(file(config, "ca_certificate_file"))
          .keyManager(file(config, "certificate_file"), file(config, "private_key_file"))
          .build();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private static File file(Map<String, ?> config, String key) {
    return new File((String) config.get(key));
  }

  @Override
  protected String getName() {
    return "tls";
  }

  @Override
  public boolean isAvailable() {
    return true;
  }

  /** The built-in provider has priority 5. */
  @Override
  public int priority() {
    return 6;
  }
}
