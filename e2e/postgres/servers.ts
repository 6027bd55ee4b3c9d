// A primary with a synchronous standby, perhaps behind PgBouncer, and what can happen to them.

import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'
import { switchOver, TestPooler, TestPostgres, urlOfAll } from '@tsq/testing/postgres'

const POOL_SIZE = 10

export class Servers implements AsyncDisposable {
  readonly first: TestPostgres
  readonly second: TestPostgres
  readonly pooler: TestPooler | undefined
  primary: TestPostgres

  static async start(isPooled: boolean): Promise<Servers> {
    const first = await TestPostgres.listen()
    let second: TestPostgres | undefined
    try {
      second = await first.standby()
      await first.configure('synchronous_standby_names', '*')
      const text = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'"
      await until('replication is synchronous', async () => (await first.query(text)).length > 0)
      const pooler = isPooled ? await TestPooler.start(first, POOL_SIZE) : undefined
      return new Servers(first, second, pooler)
    } catch (error) {
      for (const one of [second, first]) await one?.[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(first: TestPostgres, second: TestPostgres, pooler: TestPooler | undefined) {
    this.first = this.primary = first
    this.second = second
    this.pooler = pooler
  }

  get url(): string {
    return this.pooler?.url ?? urlOfAll(this.first, this.second)
  }

  /** For pg, which takes one host. */
  get applicationUrl(): string {
    return this.pooler?.url ?? this.primary.url
  }

  async switchOver(): Promise<void> {
    await switchOver(this.first, this.second)
    this.#promoted()
  }

  async failOver(): Promise<void> {
    await this.first.crash()
    await this.second.query('SELECT pg_promote()')
    this.#promoted()
  }

  async restartPooler(): Promise<void> {
    for (let i = 0; i < 3; i++) {
      await this.pooler!.restart(this.primary)
      await sleep(1_500)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const one of [this.pooler, this.second, this.first]) await one?.[Symbol.asyncDispose]()
  }

  #promoted(): void {
    this.primary = this.second
    this.pooler?.redirect(this.second)
  }
}

interface Disruption {
  readonly isPooled: boolean
  readonly disrupt: (servers: Servers) => Promise<void>
}

export const DISRUPTIONS: Readonly<Record<string, Disruption>> = {
  'a switchover': { isPooled: false, disrupt: (servers) => servers.switchOver() },
  'a synchronous failover': { isPooled: false, disrupt: (servers) => servers.failOver() },
  'a switchover behind a pooler': { isPooled: true, disrupt: (servers) => servers.switchOver() },
  'a failover behind a pooler': { isPooled: true, disrupt: (servers) => servers.failOver() },
  'restarts of the pooler': { isPooled: true, disrupt: (servers) => servers.restartPooler() },
}
