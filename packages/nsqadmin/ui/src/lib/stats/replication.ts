// Labels for replication states.

import type { Replication } from '@tsq/admin'

import { formatWait } from './lag.ts'

interface StatusLabel {
  readonly tone: 'plain' | 'good' | 'warn' | 'bad'
  readonly label: string
  readonly sentence: string
}

/** A node's replication state, as a label and a sentence. */
export function replicationStatus(replication: Replication): StatusLabel {
  const { state, error, last_ok_ms: lastOk, unavailable_servers: unavailable } = replication
  if (state === 'open' && replication.available_replicas === 2) {
    return {
      tone: 'warn',
      label: '2 of 3 replicas',
      sentence: `The next NATS failure stops publishing to replicated topics. Check ${unavailable.join(', ') || 'the missing server'}.`,
    }
  }
  const reason = error === '' ? '' : ` The last error: ${error}`
  switch (state) {
    case 'open':
      return {
        tone: 'good',
        label: 'up to date',
        sentence:
          'Every message of a replicated topic is stored in NATS, and survives the loss of this node.',
      }
    case 'stating':
      return {
        tone: 'warn',
        label: 'copying',
        sentence:
          'New messages are replicated. Older ones are still moving to their leaders: keep this node until that is done.',
      }
    case 'no quorum':
      return {
        tone: 'bad',
        label: 'no quorum',
        sentence:
          `NATS has not acknowledged a write${lastOk === null ? '' : ` for ${formatWait(lastOk)}`}, so nothing can be published to ` +
          `replicated topics here. Their delivery stops too.${reason}`,
      }
    case 'full':
      return {
        tone: 'bad',
        label: 'NATS is full',
        sentence: `${error}. Publishes to replicated topics are refused until consumers or retention free space, or the limit is raised.`,
      }
    case 'connecting':
      return {
        tone: 'bad',
        label: 'not connected',
        sentence: `This node has not reached NATS. Until it does, replicated topics are closed here.${reason}`,
      }
    default:
      return { tone: 'plain', label: state, sentence: error }
  }
}
