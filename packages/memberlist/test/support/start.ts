import type { TestContext } from 'node:test'

import { until } from '@tsq/testing'

import { local, Memberlist, type MemberlistOptions } from '../../src/index.ts'

let started = 0

/** Starts a member on a free port of 127.0.0.1, and closes it after the test. */
export async function start(t: TestContext, options: MemberlistOptions = {}): Promise<Memberlist> {
  const list = await Memberlist.create({
    ...local(),
    name: `member-${++started}`,
    bind: { address: '127.0.0.1', port: 0 },
    ...options,
  })
  t.after(() => list.close())
  return list
}

/** Starts members that all know each other. */
export async function startCluster(
  t: TestContext,
  size: number,
  options: MemberlistOptions = {},
): Promise<Memberlist[]> {
  const lists: Memberlist[] = []
  for (let i = 0; i < size; i++) {
    const list = await start(t, options)
    if (i > 0) await list.join([lists[0]!.address])
    lists.push(list)
  }
  await until('all see all', () => lists.every((list) => list.members().length === size))
  return lists
}
