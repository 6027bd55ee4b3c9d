// The part of BullMQ's API that the scenarios call. BullMQ is installed after they are compiled.

import type { EventEmitter } from 'node:events'

export interface BullJob {
  readonly id: string
  readonly name: string
  readonly data: string
  readonly delay: number
  readonly timestamp: number
  readonly attemptsStarted: number
  readonly failedReason?: string
  readonly token: string
  changeDelay(ms: number): Promise<void>
  changePriority(options: { priority: number }): Promise<void>
  updateData(data: string): Promise<void>
  moveToDelayed(time: number, token: string): Promise<void>
  promote(): Promise<void>
  retry(state?: string): Promise<void>
  remove(): Promise<void>
}

export interface BullQueue extends EventEmitter {
  readonly name: string
  add(name: string, data: string, options?: object): Promise<BullJob>
  addBulk(jobs: readonly { name: string; data: string; opts?: object }[]): Promise<unknown>
  upsertJobScheduler(id: string, repeat: object, template: object): Promise<BullJob>
  getJobScheduler(id: string): Promise<{ next: number }>
  getJobSchedulersCount(): Promise<number>
  getJob(id: string): Promise<BullJob | undefined>
  getJobState(id: string): Promise<string>
  getJobs(states: readonly string[]): Promise<BullJob[]>
  getDelayed(): Promise<BullJob[]>
  getFailed(): Promise<BullJob[]>
  getCompleted(): Promise<BullJob[]>
  getJobCounts(): Promise<
    Record<'waiting' | 'prioritized' | 'delayed' | 'active' | 'failed', number>
  >
  setGlobalConcurrency(count: number): Promise<unknown>
  removeDeduplicationKey(id: string): Promise<unknown>
  rateLimit(ms: number): Promise<void>
  pause(): Promise<void>
  resume(): Promise<void>
  isPaused(): Promise<boolean>
  retryJobs(): Promise<void>
  drain(): Promise<void>
  obliterate(): Promise<void>
  close(): Promise<void>
}

export interface BullWorker extends EventEmitter {
  concurrency: number
  pause(doNotWait: boolean): Promise<void>
  resume(): Promise<void>
  waitUntilReady(): Promise<void>
  close(force?: boolean): Promise<void>
}

export interface BullMq {
  readonly Queue: new (name: string, options: object) => BullQueue
  readonly Worker: new (
    name: string,
    processor: (job: BullJob) => Promise<void>,
    options: object,
  ) => BullWorker
  readonly DelayedError: new () => Error
  readonly RateLimitError: new () => Error
  readonly UnrecoverableError: new (message: string) => Error
}
