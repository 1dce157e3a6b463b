// A manual clock, with the part of a platform that `Timers` needs.

export class VirtualClock {
  at = 0;
  /** When the single timer is due. */
  wakeTime: number | null = null;
  wake: () => void = () => {};

  readonly now = (): number => this.at;
  readonly wakeAt = (at: number | null): void => {
    this.wakeTime = at;
  };

  /** Advances time, firing the timer whenever it is due. */
  advance(ms: number): void {
    const end = this.at + ms;
    while (this.wakeTime !== null && this.wakeTime <= end) {
      this.at = Math.max(this.at, this.wakeTime);
      this.wakeTime = null;
      this.wake();
    }
    this.at = end;
  }
}
