import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { silentLogger } from '@tsq/daemon'
import {
  type CallKind,
  enumerate,
  type Injector,
  NO_ANSWER,
  OUTCOMES,
} from '@tsq/testing/file-faults'

import { RecoveringStore } from '../../src/store/recovering.ts'
import type { Change, Store } from '../../src/store/store.ts'

/**
 * LevelDB as it behaves on a failing disk. Records behind a torn one are acknowledged and readable,
 * and are lost when it is opened again. A record whose sync failed becomes readable only then.
 */
class LevelModel {
  /** Fails a write whatever the injector does, so that the calls of a recovery are enumerated too. */
  staged: 'write' | 'sync' | undefined
  isOpen = false
  readonly #injector: Injector
  readonly #log: (readonly Change[])[] = []

  constructor(injector: Injector) {
    this.#injector = injector
  }

  async checkDisk(): Promise<void> {
    await this.#later('create', 'probe')
  }

  async reopen(): Promise<Store> {
    if (this.isOpen) throw new Error('locked')
    await this.#later('open', 'log')
    await this.#later('create', 'table')
    this.isOpen = true
    const values = new Map(this.#log.flat())
    let isTorn = false
    let isClosed = false
    const close = async (): Promise<void> => {
      isClosed = true
      this.isOpen = false
    }
    return {
      get: async (keys) => {
        await this.#later('read', 'table')
        await turn()
        if (isClosed) throw new Error('closed during a read')
        return keys.map((key) => values.get(key))
      },
      range: () => Promise.reject(new Error('not modelled')),
      write: async (changes) => {
        if (changes.length === 0) return
        const wasTorn = isTorn
        isTorn = true
        await this.#call('write')
        isTorn = wasTorn
        if (!isTorn) this.#log.push(changes)
        await this.#call('sync')
        for (const [key, value] of changes) values.set(key, value)
      },
      close,
      [Symbol.asyncDispose]: close,
    }
  }

  #later(kind: CallKind, file: string): Promise<'whole' | 'short'> {
    return this.#injector.later(() => this.#injector.call(kind, file))
  }

  async #call(kind: 'write' | 'sync'): Promise<void> {
    while ((await this.#later(kind, 'log')) === 'short');
    if (this.staged !== kind) return
    this.staged = undefined
    throw new Error('staged failure')
  }
}

test('whichever call fails, the store has exactly the acknowledged writes, and recovers', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  await enumerate(
    async (injector) => {
      const level = new LevelModel(injector)
      const opened = await level.reopen().catch(() => undefined)
      if (opened === undefined) return
      const store = new RecoveringStore(opened, level, silentLogger())
      const keys = ['last', 'a', 'b', 'c', 'd', 'e', 'f', 'g']
      const acknowledged = new Map<string, string>()
      const expected = (): unknown[] => keys.map((key) => acknowledged.get(key))
      const write = (key: string): Promise<unknown> =>
        store
          .write([
            [key, key],
            ['last', key],
          ])
          .then(
            () => acknowledged.set(key, key).set('last', key),
            () =>
              assert.match(store.problem!, /^the store cannot be written: .*(E[A-Z]+: |staged)/),
          )
      const read = (): Promise<void> =>
        store.get(keys).then(
          (values) => assert.deepEqual(values, expected()),
          ({ message }: Error) => assert.match(message, /E[A-Z]+: |store is closed/),
        )
      /** Lets a recovery run, with reads before and during it. */
      const wait = async (): Promise<void> => {
        t.mock.timers.tick(2_000)
        const reads: Promise<void>[] = []
        for (let i = 0; i < 5; i++) {
          reads.push(read())
          await turn()
        }
        await Promise.all([...reads, injector.answered])
      }

      await write('a')
      level.staged = 'sync'
      await write('b')
      await wait()
      level.staged = 'write'
      await Promise.all([write('c'), write('d')])
      await wait()
      await write('e')
      injector.repair()
      level.staged = undefined
      await wait()
      await wait()
      assert.equal(store.problem, undefined)
      await write('f')
      await write('g')
      assert.equal(acknowledged.get('last'), 'g')
      await read()
      await store.close()
      assert.deepEqual(await (await level.reopen()).get(keys), expected())
    },
    [...OUTCOMES, NO_ANSWER],
  )
})
