// Each operation, as an operator performs it.

import type { Output, World } from './world.ts'

export interface Operation {
  /** A command that is run for each state's topic, for which `%` stands. */
  readonly command?: string
  /** Otherwise, acts once on the whole cluster. Returns what the operator gets to read. */
  perform?(world: World): Promise<Output>
  /** Whether the first node exits, unless a state holds it up. */
  readonly drains?: true
  /** Whether the first node is down while the commands run, including those that create a state. */
  readonly isFirstDown?: true
}

/** What the next command says once a node is gone. */
async function afterRemoval(world: World): Promise<Output> {
  await world.settle()
  return { code: 0, text: await world.must('topic create other') }
}

export const OPERATIONS = {
  '`tsq drain`': { drains: true, perform: (world) => world.run(`drain ${world.first.address}`) },
  '`POST /drain`': {
    drains: true,
    async perform(world) {
      const response = await world.http<{ left_behind?: string[] }>(world.first, 'POST', '/drain')
      // After SIGUSR1 there is only the log.
      const log = world.first.log.join('\n')
      const logged = response.left_behind?.filter((text) => log.includes(text))
      return { code: 0, text: logged?.map((text) => `left behind ${text}`).join('\n') ?? '' }
    },
  },
  'remove a node': { perform: (world) => world.stop(world.first).then(() => afterRemoval(world)) },
  'lose a node': { perform: (world) => world.kill(world.first).then(() => afterRemoval(world)) },
  'delete the topic': { command: 'topic delete %' },
  'delete the channel': { command: 'channel delete % c' },
  'empty the topic': { command: 'topic empty %' },
  'empty the channel': { command: 'channel empty % c' },
  'seek to the end': { command: 'channel seek % c end --yes' },
  partition: { command: 'topic set % partitions=2' },
  resize: { command: 'topic set % partitions=1' },
  'back up and restore': {
    perform: async (world) => ({ code: 0, text: await world.backUpAndRestore() }),
  },
  'change while a node is down': { isFirstDown: true, command: 'topic set % max_delay=1h' },
  'add a node': { perform: (world) => world.add().then(() => ({ code: 0, text: '' })) },
} satisfies Record<string, Operation>

export type OperationName = keyof typeof OPERATIONS
