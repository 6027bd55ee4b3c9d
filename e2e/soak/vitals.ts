import { readdirSync } from 'node:fs'

import type { DaemonProcess } from '@tsq/testing'

/** One sample of a daemon's resource usage. */
export interface Vitals {
  readonly residentMb: number
  readonly heapMb: number
  readonly descriptors: number
  /** The p99 event loop delay since the last sample. Only nsqd reports it. */
  readonly delayMs: number
  /** Of one core, since the last sample. */
  readonly cpuPercent: number
}

const BUCKET = /^nsqd_event_loop_delay_seconds_bucket\{le="([^"]+)"\} (\d+)$/gm
const MB = 2 ** 20

/** Samples a daemon's own metrics and the kernel's statistics. */
export class VitalSigns {
  readonly #daemon: DaemonProcess
  #buckets = new Map<number, number>()
  #cpuSeconds = 0
  #atMs = 0

  constructor(daemon: DaemonProcess) {
    this.#daemon = daemon
  }

  async sample(): Promise<Vitals> {
    const text = await this.#daemon.get('/metrics')
    const valueOf = (name: string): number =>
      Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1])
    const cpuSeconds = valueOf('process_cpu_seconds_total')
    const atMs = performance.now()
    const cpuPercent = ((cpuSeconds - this.#cpuSeconds) / (atMs - this.#atMs)) * 100_000
    this.#cpuSeconds = cpuSeconds
    this.#atMs = atMs
    return {
      residentMb: valueOf('process_resident_memory_bytes') / MB,
      heapMb: valueOf('nodejs_heap_size_used_bytes') / MB,
      descriptors: readdirSync(`/proc/${this.#daemon.pid}/fd`).length,
      delayMs: this.#delayMs(text),
      cpuPercent,
    }
  }

  #delayMs(text: string): number {
    const buckets = new Map(
      [...text.matchAll(BUCKET)].map(([, bound, count]) => [
        bound === '+Inf' ? Infinity : Number(bound),
        Number(count),
      ]),
    )
    const since = (bound: number, count: number): number => count - (this.#buckets.get(bound) ?? 0)
    const all = since(Infinity, buckets.get(Infinity) ?? 0)
    const found = [...buckets].find(([bound, count]) => since(bound, count) >= all * 0.99)
    this.#buckets = buckets
    return (found?.[0] ?? 0) * 1_000
  }
}
