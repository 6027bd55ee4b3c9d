import type { TestContext } from 'node:test'

import { type NsqdProcess, TempFolder } from '@tsq/testing'

import { Caller, type DriverConfig, WorkerProcess } from './driver.ts'

/** A queue of its own that keeps results, in one language. */
export class Scene {
  readonly #t: TestContext
  readonly #driver: readonly string[]
  readonly #config: DriverConfig

  constructor(t: TestContext, driver: readonly string[], nodes: readonly NsqdProcess[]) {
    const urls = nodes.map(({ httpAddress }) => `http://${httpAddress}`)
    this.#t = t
    this.#driver = driver
    this.#config = { urls, topic: nodes[0]!.uniqueTopicName(), keepResults: true, attempts: 1 }
  }

  caller(config: DriverConfig = {}): Caller {
    const caller = new Caller([...this.#driver, JSON.stringify({ ...this.#config, ...config })])
    this.#t.after(() => caller[Symbol.dispose]())
    return caller
  }

  worker(concurrency: number): WorkerProcess {
    const folder = new TempFolder('results')
    const command = [...this.#driver, JSON.stringify({ ...this.#config, concurrency })]
    const worker = new WorkerProcess(command, folder.at('worker.log'))
    this.#t.after(() => {
      worker[Symbol.dispose]()
      folder[Symbol.dispose]()
    })
    return worker
  }
}
