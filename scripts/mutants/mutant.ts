/** A small mistake in what was built, which some test must notice. */
export interface Mutant {
  /** What nsqd or feeds does then. */
  readonly name: string
  /** Under `packages`. */
  readonly file: string
  /** Is there once. */
  readonly text: string
  readonly replacement: string
  /** The only test to try, by its name in `main.ts`. */
  readonly caughtBy?:
    | 'client simulation'
    | 'partition simulation'
    | 'partition scenarios'
    | 'full disks'
    | 'retransmission'
    | 'ordered checkpoints'
    | 'partition count'
    | 'missing partitions'
    | 'tombstones'
}
