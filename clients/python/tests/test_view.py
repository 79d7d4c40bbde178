"""The list follows changes, and a pick does not scan it."""

import random
import unittest
from collections.abc import Iterator
from itertools import accumulate

from rollcall_client import _wire_pb2 as wire
from rollcall_client._balancer import pick
from rollcall_client._view import View


def put(key: int, weight: int = 1) -> wire.Change:
    instance = wire.Instance(instance_id=str(key), port=1 + key, weight=weight, status="HEALTHY")
    return wire.Change(kind="PUT", instance=instance)


class CountingSet:
    """Has one address that no instance has, and counts the lookups."""

    lookups = 0

    def __contains__(self, _: object) -> bool:
        self.lookups += 1
        return False

    def __iter__(self) -> Iterator[str]:
        yield "other:1"

    def __len__(self) -> int:
        return 1


class ViewTest(unittest.TestCase):
    def test_the_list_stays_sorted_through_small_and_large_changes(self) -> None:
        view, rng = View(None, lambda: None), random.Random(1)
        weights: dict[str, int] = {}
        for size in [1, 2, 5, 600] * 10:
            changes = [put(rng.randrange(800), rng.randrange(4)) for _ in range(size)]
            for change in changes:
                weights[change.instance.instance_id] = change.instance.weight
                if not change.instance.weight:
                    change.kind = wire.Change.REMOVE
            with view.monitor:
                view.apply(False, view.decode(changes))
            expected = sorted(pair for pair in weights.items() if pair[1])
            self.assertEqual([(one.id, one.weight) for one in view.instances], expected)
            self.assertEqual(view.cumulative_weights, list(accumulate(w for _, w in expected)))

    def test_a_pick_under_load_examines_few_instances(self) -> None:
        view, tried = View(None, lambda: None), CountingSet()
        with view.monitor:
            view.apply(True, view.decode(put(key) for key in range(200)))
        self.assertTrue(all(pick(view, tried) for _ in range(1000)))
        self.assertLess(tried.lookups, 4 * 1000)
