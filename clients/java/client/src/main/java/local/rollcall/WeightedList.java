package local.rollcall;

import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Predicate;

/** Draws instances by weight, with a binary search of their cumulative weights. */
final class WeightedList {
  private static final int MAX_DRAWS = 32;

  final List<Instance> instances;
  private final long[] cumulative;

  WeightedList(List<Instance> instances) {
    this.instances = instances;
    cumulative = new long[instances.size()];
    long total = 0;
    int at = 0;
    for (Instance one : instances) {
      total += Math.max(1, one.weight());
      cumulative[at++] = total;
    }
  }

  /** Empty if the list is. */
  Optional<Instance> draw() {
    if (instances.isEmpty()) {
      return Optional.empty();
    }
    long point = 1 + ThreadLocalRandom.current().nextLong(cumulative[cumulative.length - 1]);
    int found = Arrays.binarySearch(cumulative, point);
    return Optional.of(instances.get(found < 0 ? -found - 1 : found));
  }

  /** Uses rejection sampling, and scans the list only if few instances are eligible. */
  Optional<Instance> drawAmong(Predicate<Instance> isEligible) {
    for (int draws = Math.min(MAX_DRAWS, instances.size()); draws > 0; draws--) {
      Optional<Instance> drawn = draw().filter(isEligible);
      if (drawn.isPresent()) {
        return drawn;
      }
    }
    return new WeightedList(instances.stream().filter(isEligible).toList()).draw();
  }
}
