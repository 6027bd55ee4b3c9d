// Simulated time for the client's process and its servers. The client uses it through the global timers.

import timers from 'node:timers/promises'

import { Timeline } from '@tsq/testing/simulation'

/** A paused process runs its overdue timers before it reads its sockets, as Node does. */
type Kind = 'server' | 'timer' | 'input'

const START_WALL_MS = 1_800_000_000_000
/** The real function, even while a simulation replaces the module's. */
const drainMicrotasks = timers.setImmediate

/** Replaces a property, and adds the function that restores it to `cleanup`. */
export function replace(
  cleanup: (() => void)[],
  target: object,
  key: string,
  value: unknown,
): void {
  const original: unknown = Reflect.get(target, key)
  Reflect.set(target, key, value)
  cleanup.push(() => Reflect.set(target, key, original))
}

/** Node's event loop on a timeline, in a process that can be paused. */
export class EventLoop {
  /** The timers that the client has set and not cleared. */
  readonly timers = new Set<object>()
  /** The total length of all pauses so far. */
  pausedMs = 0
  readonly #timeline: Timeline
  readonly #isShared: boolean
  #pausedUntilMs = 0
  /** Whether the last event ran code of the client, which may have left promises. */
  #hasClientRun = false

  /** @param shared the timeline of servers that use promises. */
  constructor(shared?: Timeline) {
    this.#timeline = shared ?? new Timeline(1_000)
    this.#isShared = shared !== undefined
  }

  now(): number {
    return this.#timeline.now
  }

  wallMs(): number {
    return START_WALL_MS + Math.floor(this.now())
  }

  /** The time for which the client's process has run. */
  get runningMs(): number {
    return Math.max(this.now(), this.#pausedUntilMs) - this.pausedMs
  }

  get isPaused(): boolean {
    return this.now() <= this.#pausedUntilMs
  }

  after(ms: number, run: () => void, kind: Kind = 'server'): () => void {
    const fire = (): void => {
      const resumeMs = this.#pausedUntilMs + (kind === 'input' ? 1 : 0)
      if (kind !== 'server' && this.now() < resumeMs) {
        cancel = this.#timeline.after(resumeMs - this.now(), fire)
        return
      }
      this.#hasClientRun = kind !== 'server'
      run()
    }
    let cancel = this.#timeline.after(Math.ceil(ms), fire)
    return () => cancel()
  }

  /** Waits in the client's process. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve, 'timer'))
  }

  pause(ms: number): void {
    this.#pausedUntilMs = this.now() + ms
    this.pausedMs += ms
  }

  /** Runs until the client's process has had `ms` more. */
  async run(ms: number): Promise<void> {
    const endMs = this.runningMs + ms
    while (this.runningMs < endMs || this.isPaused) {
      let isOver = false
      this.after(Math.max(1, endMs - this.runningMs), () => (isOver = true), 'timer')
      await this.runUntil(() => isOver, Infinity)
    }
  }

  /** Returns false if `isDone` is still false after `limitMs`. */
  async runUntil(isDone: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.now() + limitMs
    await drainMicrotasks()
    while (!isDone()) {
      this.#hasClientRun = false
      if (!this.#timeline.step(endMs)) return false
      if (this.#hasClientRun) await drainMicrotasks()
      else if (this.#isShared) await new Promise((resolve) => process.nextTick(resolve))
    }
    return true
  }

  install(cleanup: (() => void)[]): void {
    const timer = (repeats: boolean) => (run: () => void, ms?: number) => {
      const delayMs = ms === undefined ? 0 : Math.max(1, ms)
      const fire = (): void => {
        if (repeats) handle.cancel = this.after(delayMs, fire, 'timer')
        else this.timers.delete(handle)
        run()
      }
      const handle = {
        cancel: this.after(delayMs, fire, 'timer'),
        ref: () => handle,
        unref: () => handle,
      }
      this.timers.add(handle)
      return handle
    }
    const clear = (handle?: { cancel(): void }): void => {
      if (handle !== undefined && this.timers.delete(handle)) handle.cancel()
    }
    for (const name of ['Timeout', 'Interval', 'Immediate']) {
      replace(cleanup, globalThis, `set${name}`, timer(name === 'Interval'))
      replace(cleanup, globalThis, `clear${name}`, clear)
    }
    replace(cleanup, performance, 'now', () => this.now())
    replace(cleanup, Date, 'now', () => this.wallMs())
  }
}
