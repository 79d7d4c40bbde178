package local.rollcall;

import java.util.concurrent.atomic.AtomicBoolean;

/** One request to an instance. A drain of that instance waits until this is closed. */
public final class Pick implements AutoCloseable {
  private final Service service;
  private final Instance instance;
  private final AtomicBoolean closed = new AtomicBoolean();

  Pick(Service service, Instance instance) {
    this.service = service;
    this.instance = instance;
  }

  /** Returns the instance to call. */
  public Instance instance() {
    return instance;
  }

  /** Reports that the instance did not respond. If it is on probation, it leaves the list. */
  public void fail() {
    service.update(table -> table.endProbation(instance));
  }

  @Override
  public void close() {
    if (!closed.getAndSet(true)) {
      service.release(instance);
    }
  }
}
