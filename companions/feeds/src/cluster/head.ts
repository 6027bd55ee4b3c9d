// The head is one key of a shared store. It names the writer, and every write replaces it by compare-and-swap. A process
// takes over by swapping it too, so the previous writer's next write fails, as does any that is still in flight.

export const HEAD_KEY = 'meta head'

export interface Head {
  /** Increases with each election. */
  readonly term: number
  /** The number of the newest entry of the change log. */
  readonly position: number
  /** Increases with each heartbeat. */
  readonly beat: number
  /** The writer's id in the store; 0 if there is none. */
  readonly process: number
  /** For log lines. */
  readonly who: string
  /** Settings of the writer that the others must share. */
  readonly topicPrefix: string
  readonly hasRealtime: boolean
}

export const FIRST_HEAD: Head = {
  term: 0,
  position: 0,
  beat: 0,
  process: 0,
  who: '',
  topicPrefix: '',
  hasRealtime: false,
}
