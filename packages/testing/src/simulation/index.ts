// The clock, network and shrinker that the simulations share.

export { HeldMessages, Network, Pipe } from './network.ts'
export type { Conditions } from './network.ts'
export { PlainTransport } from './plain-transport.ts'
export { ProcessClock, START_WALL_MS, SteppedClock } from './process-clock.ts'
export { shrink } from './shrink.ts'
export { Timeline } from './timeline.ts'
export type { Scheduler } from './timeline.ts'
