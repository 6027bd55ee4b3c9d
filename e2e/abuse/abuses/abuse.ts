/** Something that no well-behaved client does. It runs in its own process until that is killed. */
export interface Abuse {
  readonly name: string
  readonly about: string
  /** Runs for as long as nsqd allows. */
  run(nsqd: Ports): Promise<void>
}

export interface Ports {
  readonly tcp: number
  readonly http: number
}
