package local.rollcall;

import rollcall.client.Wire;

/** The status that an instance reports for itself. Only a serving instance receives traffic. */
public enum Lifecycle {
  STARTING(Wire.Status.STARTING),
  SERVING(Wire.Status.HEALTHY),
  DRAINING(Wire.Status.DRAINING);

  final Wire.Status status;

  Lifecycle(Wire.Status status) {
    this.status = status;
  }

  Wire.Instance.Lifecycle toWire() {
    return Wire.Instance.Lifecycle.valueOf(name());
  }
}
