import type { ChannelName } from '@tsq/protocol'

import { singleChannelMarkerOf } from '../log/single-channel.ts'
import { ChannelTimes, type TimeEvents } from './time/channel-times.ts'
import { Deferral } from './time/deferral.ts'
import { FreshFrames } from './delivery/fresh-frames.ts'
import { Redelivery } from './delivery/redelivery.ts'
import { DueTimes, type DueTimeEvents } from './time/due-times.ts'
import { RunLimits } from './time/run-limits.ts'
import type { ChannelContext, ChannelHost } from './host.ts'
import { Messages } from './messages.ts'
import { Wakeups } from './wakeups.ts'
import { HeldMessages } from './order/held-messages.ts'
import { DeliveredIds } from './responses/delivered-ids.ts'
import type { ChannelState } from './state.ts'
import { ChannelCounts } from './stats/stats.ts'
import { Window } from '../window/window.ts'

/** Creates the state of a channel without messages, whose cursor is at `from`. */
export function makeState(
  name: ChannelName,
  host: Pick<ChannelHost<unknown>, 'log' | 'idPrefixes' | 'logger'>,
  shared: ChannelContext,
  from: number,
  events: TimeEvents & DueTimeEvents & { readonly schedule: () => void },
): ChannelState {
  const { log, idPrefixes } = host
  const counts = new ChannelCounts()
  const window = new Window(from, shared.limits.latencyWindowMs !== undefined)
  const wakeups = new Wakeups(events.schedule)
  const times = new ChannelTimes(window, shared.alarms, wakeups, events)
  const held = new HeldMessages(window)
  const messages = new Messages(window, times, held, counts)
  const dueTimes = new DueTimes(shared, { times, messages }, events)
  const deferral = new Deferral(
    { log, window, messages, wakeups, dueTimes },
    {
      clock: shared.clock,
      singleChannelMarker: singleChannelMarkerOf(name),
      onAbsorbed: () => events.onChanged(),
      onDue: (sequence) => events.cameDue(sequence),
    },
  )
  const fresh = new FreshFrames({ log, window, messages, wakeups, deferral })
  const redelivery = new Redelivery(wakeups)
  return {
    log,
    window,
    messages,
    wakeups,
    times,
    dueTimes,
    runLimits: new RunLimits(log, window, shared.limits, (text) =>
      host.logger.warn(`channel(${name}): ${text}`, { about: 'input' }),
    ),
    deferral,
    fresh,
    redelivery,
    held,
    ids: new DeliveredIds(idPrefixes),
    counts,
  }
}
