/**
 * The version of this library, which clients send to nsqd in `user_agent`.
 *
 * @category Producer
 */
export const VERSION: string = '0.9.0'
