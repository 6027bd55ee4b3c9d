import type { Scenario } from '../scenario.ts'
import { adopterLoss } from './adopter-loss.ts'
import { forcedTakeover, takeoverLeaderLoss } from './forced-takeover.ts'
import { largeMessages } from './large-messages.ts'
import { leaderLoss } from './leader-loss.ts'
import { messageStates } from './message-states.ts'
import { nodeLoss } from './node-loss.ts'
import { nodePause } from './node-pause.ts'
import { quorumLoss } from './quorum-loss.ts'
import { retainedHistory } from './retained-history.ts'
import { rollingRestart } from './rolling-restart.ts'
import { stalledChannel } from './stalled-channel.ts'
import { streamLoss } from './stream-loss.ts'

export type { Size } from '../scenario.ts'

/** By command-line name. */
export const scenarios = {
  'quorum-loss': quorumLoss,
  'adopter-loss': adopterLoss,
  'rolling-restart': rollingRestart,
  'node-pause': nodePause,
  'message-states': messageStates,
  'retained-history': retainedHistory,
  'node-loss': nodeLoss,
  'takeover-leader-loss': takeoverLeaderLoss,
  'leader-loss': leaderLoss,
  'stalled-channel': stalledChannel,
  'stream-loss': streamLoss,
  'large-messages': largeMessages,
  'forced-takeover': forcedTakeover,
} satisfies Readonly<Record<string, Scenario>>

export type ScenarioName = keyof typeof scenarios
