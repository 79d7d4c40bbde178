"""The order and pace at which held requests are released."""

import unittest

from rollcall_client._monitor import Monitor
from rollcall_client._wait import RestartWait, Turn

TIMEOUT = 10


class TurnsTest(unittest.TestCase):
    def release(self, count: int, gap: float = 0) -> None:
        """Holds requests, and lists a successor after the gap."""
        self.now = 0.0
        self.wait = RestartWait(Monitor())
        self.wait.clock = lambda: self.now
        self.wait.start(TIMEOUT)
        self.held = [self.wait.hold(was_tried=False) for _ in range(count)]
        self.now += gap
        self.wait.listed(True)

    def after(self, seconds: float) -> list[int]:
        self.now += seconds
        self.wait.advance()
        return [number for number, one in enumerate(self.held) if one.is_released]

    def turn(self, number: int) -> Turn:
        turn = self.held[number].turn
        assert turn
        return turn

    def test_each_response_or_cancellation_releases_the_next_request(self) -> None:
        self.release(8)
        self.assertEqual(self.after(0), [0, 1, 2, 3])
        self.wait.leave(self.held[4])
        self.turn(2).end()
        self.wait.leave(self.held[0])
        self.assertEqual(self.after(0), [0, 1, 2, 3, 5, 6])

    def test_a_slow_response_and_a_slow_connection_end_their_turns(self) -> None:
        self.release(20)
        self.turn(0).connected()
        sleeps = [self.wait.sleep_time(one) for one in self.held[4:6]]
        self.assertEqual(sleeps, [0.02, TIMEOUT])
        counts = [len(self.after(seconds)) for seconds in (0.019, 0.002, 1.978, 0.002)]
        self.assertEqual(counts, [4, 5, 5, 8])
        self.assertTrue(self.held[8].is_awake())

    def test_a_refused_request_goes_first_after_a_pause(self) -> None:
        self.release(8)
        self.turn(1).failed()
        self.turn(1).end()
        self.held.append(self.wait.hold(was_tried=True))
        self.assertEqual(self.after(0.099), [0, 1, 2, 3])
        self.assertEqual(self.after(0.002), [0, 1, 2, 3, 8])

    def test_the_wait_ends_with_the_response_to_the_last_held_request(self) -> None:
        self.release(2)
        for number, is_on in enumerate((True, False)):
            self.turn(number).end()
            self.wait.reached(self.wait.epoch)
            self.assertEqual(self.wait.is_on, is_on)

    def test_the_pace_holds_past_the_deadline_until_a_connection_fails(self) -> None:
        self.release(20, TIMEOUT - 0.001)
        self.assertEqual(len(self.after(1)), 4)
        self.turn(0).end()
        self.assertEqual(len(self.after(0)), 5)
        self.turn(1).failed()
        self.assertEqual(len(self.after(0.101)), 20)
