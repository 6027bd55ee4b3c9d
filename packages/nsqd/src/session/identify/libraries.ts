// What a user agent tells about the defaults of a client library.

/** go-nsq, pynsq and several ports of them finish a message unhandled after five attempts. These libraries do not. */
export function mayDiscard(userAgent: string): boolean {
  return !/\b(tsq-client|nsqjs|nsq-j)\//.test(userAgent)
}

/** nsq-j sends its responses once it has a third of its RDY count, after up to 2 s, or with its reply to a heartbeat. */
export function buffersResponses(userAgent: string): boolean {
  return /\bnsq-j\//.test(userAgent)
}

/** At an error, pynsq and nsqjs fail every publish that awaits its response, even if an `OK` follows. */
export function stopsAtFirstError(userAgent: string): boolean {
  return /\b(pynsq|nsqjs)\//.test(userAgent)
}

/** `tsq tail` also subscribes on nodes that lack the topic. That is no reason to send other consumers there. */
export function subscribesEverywhere(userAgent: string): boolean {
  return /\btsq-tail\//.test(userAgent)
}

/** NSQ's nsq_to_file finishes its messages once it has a full batch, or every 30 s. That of tsq notices when nsqd waits for them. */
export function finishesInBatches(userAgent: string): boolean {
  return /\bnsq_to_file\/.* go-nsq\//.test(userAgent)
}

/** tsq's tools name themselves first, and then their library. */
export function isOwnTool(userAgent: string): boolean {
  return /^nsq_\w+\/\S+ tsq-client\//.test(userAgent)
}

export function isOwnLibrary(userAgent: string): boolean {
  return userAgent.startsWith('tsq-client/')
}
