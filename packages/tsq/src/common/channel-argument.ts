// The arguments `<topic> <channel>`. If the channel is missing or wrong, the error names those that the topic has.

import { AdminError } from '@tsq/admin/api'
import { type Argument, argument, type Failure, MissingArgumentError } from '@tsq/daemon/command'
import { isEphemeralName, isValidName } from '@tsq/protocol'

import { type ClusterCall, onCluster, topicArgs } from './nodes.ts'
import { printable } from './output.ts'

/** The command has failed already, so the advice must not keep the user waiting. */
const REQUEST_TIMEOUT_MS = 2_000
const MAX_NAMED = 10

const name = argument('the name of the channel')

const channel: Argument<string> = {
  ...name,
  // No name has "=", so such a word is the first setting of `tsq channel set`.
  take: (words, label) => name.take(words[0]?.includes('=') ? [] : words, label),
  advise,
}

export const channelArgs = { ...topicArgs, channel }

async function advise({ error, words, options }: Failure): Promise<string | undefined> {
  const [topic, given] = words
  const isMissing = error instanceof MissingArgumentError
  if (topic === undefined || !(isMissing || lacksChannel(error))) return undefined
  // Results name a channel in this form.
  if (/^[^/]+\/[^/]+$/.test(topic))
    return printable(`write ${topic.replace('/', ' ')}, with a space`)
  if (!isValidName(topic)) return undefined
  const { names, isComplete } = await channelsOf(topic, options as ClusterCall['options'])
  if (names.length === 0 || (given !== undefined && names.includes(given))) return undefined
  // A whole command line would invite the user to run it without the ids and flags that restrict it.
  if (names.length === 1 && isComplete)
    return printable(`${topic} has one channel: write ${names[0]} after the topic`)
  const more = names.length > MAX_NAMED || !isComplete ? ', …' : ''
  return printable(`the channels of ${topic} are ${names.slice(0, MAX_NAMED).join(', ')}${more}`)
}

function lacksChannel(error: Error): boolean {
  return [error, error.cause].some(
    (one) => one instanceof AdminError && one.code === 'CHANNEL_NOT_FOUND',
  )
}

/** None if the cluster cannot be asked. That must not hide the error of the command. */
async function channelsOf(
  topic: string,
  options: ClusterCall['options'],
): Promise<{ names: string[]; isComplete: boolean }> {
  let names: string[] = []
  const quiet = {
    options: { ...options, json: false },
    args: {},
    warn() {},
    ignore() {},
    isGiven: () => false,
  }
  const isComplete = await onCluster(
    { ...quiet, isGiven: () => false },
    async (admin) => {
      const result = await admin.stats({ topic })
      names = result.topics.flatMap(({ channels }) => channels.map((one) => one.name))
      return result
    },
    () => [],
    REQUEST_TIMEOUT_MS,
  ).catch(() => false)
  return { names: names.filter((one) => !isEphemeralName(one)).toSorted(), isComplete }
}
