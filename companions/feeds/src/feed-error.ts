/** The exception names, codes and HTTP statuses of Stream's API. */
export const FAILURES = {
  ApiKeyException: { code: 2, status: 401 },
  AuthenticationFailed: { code: 3, status: 401 },
  InputException: { code: 4, status: 400 },
  FeedConfigException: { code: 6, status: 400 },
  RankingException: { code: 11, status: 400 },
  MissingRankingException: { code: 12, status: 400 },
  AggregationException: { code: 14, status: 400 },
  DoesNotExistException: { code: 16, status: 404 },
  NotAllowedException: { code: 17, status: 403 },
  ConflictException: { code: 22, status: 409 },
  UnavailableException: { code: -1, status: 503 },
} as const

export type Failure = keyof typeof FAILURES

/** An error that is returned to the API client, with its message. */
export class FeedError extends Error {
  override readonly name = 'FeedError'
  readonly failure: Failure

  constructor(failure: Failure, message: string, options?: ErrorOptions) {
    super(message, options)
    this.failure = failure
  }

  /** Stream's error code. */
  get code(): number {
    return FAILURES[this.failure].code
  }

  /** The HTTP status. */
  get status(): number {
    return FAILURES[this.failure].status
  }
}

/** @throws {FeedError} `InputException` */
export function refuse(message: string): never {
  throw new FeedError('InputException', message)
}

/** @throws {FeedError} `NotAllowedException` */
export function forbid(message: string): never {
  throw new FeedError('NotAllowedException', message)
}

/** @throws {FeedError} `DoesNotExistException` */
export function notFound(what: string): never {
  throw new FeedError('DoesNotExistException', `${what} does not exist`)
}
