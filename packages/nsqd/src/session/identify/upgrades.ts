// The TLS and compression that a client asks for in IDENTIFY.

import { ProtocolError } from '@tsq/protocol'

import type { NsqdOptions } from '../../options/options.ts'
import type { Compression, Upgrades } from '../transport.ts'

const DEFAULT_DEFLATE_LEVEL = 6

/** What a client asked for. */
export interface WantedUpgrades {
  readonly tls: boolean
  readonly snappy: boolean
  readonly deflate: boolean
  /** 0 or less for nsqd's default. */
  readonly deflateLevel: number
}

/** What nsqd grants. */
export interface GrantedUpgrades extends Upgrades {
  /** Part of the response even without deflate. */
  readonly deflateLevel: number
}

export const NO_UPGRADES: GrantedUpgrades = {
  tls: false,
  compression: undefined,
  deflateLevel: DEFAULT_DEFLATE_LEVEL,
}

/** @throws {ProtocolError} `E_IDENTIFY_FAILED` if the client asks for both compressions. */
export function grantUpgrades(
  wanted: WantedUpgrades,
  options: NsqdOptions,
  offersTls: boolean,
): GrantedUpgrades {
  const deflate = wanted.deflate && options.deflate
  const snappy = wanted.snappy && options.snappy
  if (deflate && snappy) {
    throw new ProtocolError(
      'E_IDENTIFY_FAILED',
      'cannot enable both deflate and snappy compression',
    )
  }
  const wantedLevel = deflate && wanted.deflateLevel > 0 ? wanted.deflateLevel : undefined
  const level = Math.min(wantedLevel ?? DEFAULT_DEFLATE_LEVEL, options.maxDeflateLevel)
  let compression: Compression | undefined
  if (deflate) compression = { name: 'deflate', level }
  if (snappy) compression = { name: 'snappy' }
  return { tls: wanted.tls && offersTls, compression, deflateLevel: level }
}
