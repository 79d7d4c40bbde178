// Divides the proxy's resources between its services, so that none can use up what another needs.
import { ThresholdLimit } from '../../shared/scheduling/dynamic-threshold.ts';

/** A service may use as much as stays free, so at most half. A proxy's only service may use all. */
export class Shares {
  readonly max: number;
  readonly #used: ThresholdLimit;
  readonly #isShared: () => boolean;

  constructor(max: number, isShared: () => boolean) {
    this.max = max;
    this.#used = new ThresholdLimit(Math.ceil(max / 2));
    this.#isShared = isShared;
  }

  get total(): number {
    return this.#used.total;
  }

  fits(service: string, amount: number): boolean {
    return this.#isShared() ? this.#used.fits(service, amount) : this.total + amount <= this.max;
  }

  adjust(service: string, change: number): void {
    this.#used.adjust(service, change);
  }
}
