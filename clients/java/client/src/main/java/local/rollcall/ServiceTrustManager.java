package local.rollcall;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.function.BiFunction;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSession;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.X509ExtendedTrustManager;

/** Also accepts a trusted certificate that names the service being called at the peer's address. */
final class ServiceTrustManager extends X509ExtendedTrustManager {
  private static final Integer DNS_NAME = 2;

  private final X509ExtendedTrustManager delegate;
  private final BiFunction<String, Integer, List<String>> calledAt;

  ServiceTrustManager(
      X509ExtendedTrustManager delegate, BiFunction<String, Integer, List<String>> calledAt) {
    this.delegate = delegate;
    this.calledAt = calledAt;
  }

  /** If calls to several services share the address, the connection may be for any of them. */
  private boolean namesService(X509Certificate leaf, SSLSession peer) throws CertificateException {
    Collection<List<?>> alternatives = leaf.getSubjectAlternativeNames();
    if (alternatives == null || peer == null || peer.getPeerHost() == null) {
      return false;
    }
    List<String> services = calledAt.apply(peer.getPeerHost(), peer.getPeerPort());
    return !services.isEmpty()
        && services.stream().allMatch(name -> alternatives.contains(List.of(DNS_NAME, name)));
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
      throws CertificateException {
    if (socket instanceof SSLSocket tls && namesService(chain[0], tls.getHandshakeSession())) {
      delegate.checkServerTrusted(chain, type);
    } else {
      delegate.checkServerTrusted(chain, type, socket);
    }
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine)
      throws CertificateException {
    if (engine != null && namesService(chain[0], engine.getHandshakeSession())) {
      delegate.checkServerTrusted(chain, type);
    } else {
      delegate.checkServerTrusted(chain, type, engine);
    }
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
    delegate.checkServerTrusted(chain, type);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket)
      throws CertificateException {
    delegate.checkClientTrusted(chain, type, socket);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine)
      throws CertificateException {
    delegate.checkClientTrusted(chain, type, engine);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
    delegate.checkClientTrusted(chain, type);
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return delegate.getAcceptedIssuers();
  }
}
