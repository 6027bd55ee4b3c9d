import type { Lender } from '../../log/memory/chunk.ts'
import { ANYWHERE, type Locality } from '../delivery/locality.ts'
import { type LeaseHolder, type Subscriber, totalInFlight } from '../consumers/subscriber.ts'

/**
 * Represents a subscriber in a partition. It keeps its own in-flight count, which also uses up the subscriber's
 * capacity.
 */
export class SubscriberProxy implements Subscriber {
  readonly id: number
  readonly holder: LeaseHolder | undefined
  isListed = false
  readonly deliverParts: Subscriber['deliverParts']
  readonly reportDead: Subscriber['reportDead']
  readonly #subscriber: Subscriber
  #inFlight = 0

  constructor(subscriber: Subscriber) {
    this.id = subscriber.id
    this.holder = subscriber.holder
    this.#subscriber = subscriber
    this.deliverParts = subscriber.deliverParts?.bind(subscriber)
    this.reportDead = subscriber.reportDead?.bind(subscriber)
  }

  get inFlight(): number {
    return this.#inFlight
  }

  set inFlight(count: number) {
    this.#subscriber.inFlightElsewhere += count - this.#inFlight
    this.#inFlight = count
  }

  get inFlightElsewhere(): number {
    return totalInFlight(this.#subscriber) - this.#inFlight
  }

  get name(): string | undefined {
    return this.#subscriber.name
  }

  get msgTimeoutMs(): number {
    return this.#subscriber.msgTimeoutMs
  }

  get sampleRate(): number {
    return this.#subscriber.sampleRate
  }

  get takesHeaders(): boolean {
    return this.#subscriber.takesHeaders === true
  }

  get mayDiscard(): boolean {
    return this.#subscriber.mayDiscard === true
  }

  get locality(): Locality {
    return this.#subscriber.locality ?? ANYWHERE
  }

  get isSilent(): boolean {
    return this.#subscriber.isSilent === true
  }

  get isTurnedAway(): boolean {
    return this.#subscriber.isTurnedAway === true
  }

  get isClosing(): boolean {
    return this.#subscriber.isClosing === true
  }

  announceSuspect(): void {
    this.#subscriber.announceSuspect?.()
  }

  leased(token: number): void {
    this.#subscriber.leased?.(token)
  }

  stalled(): void {
    this.#subscriber.stalled?.()
  }

  room(): number {
    return this.#subscriber.room()
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    this.#subscriber.deliver(frames, count, lender)
  }

  close(): void {
    this.#subscriber.close()
  }
}
