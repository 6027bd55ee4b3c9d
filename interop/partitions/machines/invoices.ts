import assert from 'node:assert/strict'

import type { Machine, Site } from './site.ts'

const CUSTOMERS = 20
const SETTINGS = 'partitions=3 order_by=json:/customer dedupe_by=json:/id dedupe_for=1h ttl=1h'

interface Invoice {
  readonly id: number
  readonly customer: number
}

const byCustomer = (a: Invoice, b: Invoice): number => a.customer - b.customer

/** A partitioned topic whose backlog is consumed only at the end. */
export class Invoices {
  readonly #site: Site
  readonly #published: Invoice[] = []

  constructor(site: Site) {
    this.#site = site
  }

  async create(): Promise<void> {
    await this.#site.tsq('topic', 'set', 'invoices', ...SETTINGS.split(' '))
    await this.#site.request(this.#site.machines[0], '/channel/create?topic=invoices&channel=c', '')
  }

  /** Repeats all earlier invoices, and adds one for each customer. The repeats are marked, so that they cannot pass for lost originals. */
  async publish(through: Machine): Promise<void> {
    const all = this.#published
    const lines = all.map((invoice) => JSON.stringify({ ...invoice, isRepeat: true }))
    for (let customer = 0; customer < CUSTOMERS; customer++) {
      all.push({ id: all.length, customer })
      lines.push(JSON.stringify(all.at(-1)))
    }
    await this.#site.request(through, '/mpub?topic=invoices', lines.join('\n'))
  }

  /** Asserts that none is lost or reordered. One that was stored twice would come before its customer's last. */
  async check({ host }: Machine): Promise<void> {
    const flags = [`--nsqd-tcp-address=${host}:4150`, `--n=${this.#published.length}`]
    const lines = (await this.#site.tsq('tail', '--channel=c', ...flags, 'invoices')).trim()
    const received = lines.split('\n').map((line) => JSON.parse(line) as Invoice)
    assert.deepEqual(received.toSorted(byCustomer), this.#published.toSorted(byCustomer))
  }
}
