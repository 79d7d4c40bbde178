package local.rollcall;

import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The token and the TLS settings. Files are read on every use, so that they can be rotated. */
final class Credentials {
  // A token that was adopted from Consul is a UUID.
  private static final Pattern TOKEN =
      Pattern.compile(
          "(?i)[^\\w/]*(?:bearer\\s+)?"
              + "(rct_[\\w-]{43}|[\\da-f]{8}(?:-[\\da-f]{4}){3}-[\\da-f]{12})\\W*");
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

  private final ClientName name;
  private final String tokenSetting;
  private final String tokenSource;
  private final String ca;
  private final String cert;
  private final String key;
  private volatile String token;

  Credentials(Config config) {
    tokenSetting = config.get("TOKEN", "").isEmpty() ? "TOKEN_FILE" : "TOKEN";
    tokenSource = config.get(tokenSetting, "");
    ca = config.get("TLS_CA", "");
    name = new ClientName(config);
    cert = config.get("TLS_CERT", "");
    key = config.get("TLS_KEY", "");
    token = tokenSource.isEmpty() ? null : readToken();
    tls();
  }

  Metadata headers() {
    Metadata headers = new Metadata();
    name.addTo(headers);
    if (token != null) {
      try {
        token = readToken();
      } catch (IllegalArgumentException _) {
        // The file may be partly written. The last token stays in use.
      }
      headers.put(AUTHORIZATION, "Bearer " + token);
    }
    return headers;
  }

  /** Returns null for plaintext. */
  SslContext tls() {
    if ((ca + cert + key).isEmpty()) {
      return null;
    }
    SslContextBuilder builder = GrpcSslContexts.forClient();
    if (!(cert + key).isEmpty()) {
      InputStream chain = pem("TLS_CERT", cert);
      InputStream privateKey = pem("TLS_KEY", key);
      try {
        builder.keyManager(chain, privateKey);
      } catch (IllegalArgumentException _) {
        throw Config.invalid(
            "TLS_KEY",
            "must be the PKCS #8 key of the PEM certificate in ROLLCALL_TLS_CERT:"
                + " convert it with openssl pkcs8 -topk8 -nocrypt");
      }
    }
    InputStream roots = pem("TLS_CA", ca);
    try {
      return builder.trustManager(roots).build();
    } catch (IOException | IllegalArgumentException e) {
      throw Config.invalid("TLS_CA", "must contain a PEM certificate: " + e.getMessage());
    }
  }

  private String readToken() {
    Matcher match = TOKEN.matcher(tokenSource);
    if (!match.matches() && !match.reset(read(tokenSetting, tokenSource)).matches()) {
      throw Config.invalid(tokenSetting, tokenSource + " must contain one token and nothing else");
    }
    return match.group(1);
  }

  private static InputStream pem(String setting, String source) {
    if (source.isEmpty()) {
      throw Config.invalid(setting, "must be set with the other TLS settings");
    }
    String text = source.contains("-----BEGIN") ? source : read(setting, source);
    return new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8));
  }

  private static String read(String setting, String path) {
    try {
      return Files.readString(Path.of(path));
    } catch (IOException | InvalidPathException e) {
      // The cause contains the path, which may be a malformed secret instead.
      throw Config.invalid(
          setting, "must be a complete value or a readable file: " + e.getClass().getSimpleName());
    }
  }
}
