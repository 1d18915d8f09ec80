import { BlockList, isIPv4, isIPv6 } from "node:net";
import { hostOf } from "./options.js";

/** In gRPC's order of precedence. */
const VARIABLES = ["grpc_proxy", "https_proxy", "http_proxy"];
const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8);
LOOPBACK.addAddress("::1", "ipv6");

const directFailed = new Set<string>();

/** Records a failed connection, so that a loopback address is tried directly and through the proxy in turn. */
export function recordFailure(address: string, usedProxy: boolean): void {
  if (usedProxy) directFailed.delete(address);
  else if (isLoopback(address) && VARIABLES.some((name) => process.env[name])) directFailed.add(address);
}

/** Describes the proxy setting for an address, without credentials. Only `grpc_proxy` always applies to loopback. */
export function proxyFor(address: string, env = process.env): string | undefined {
  const direct = isLoopback(address) && !directFailed.has(address);
  const variable = VARIABLES.slice(0, direct ? 1 : undefined).find((name) => env[name]);
  if (!variable) return undefined;
  const proxy = env[variable]!.replace(/^.*@/s, "");
  return `${variable} names the proxy ${proxy}, which applies unless no_proxy lists the node`;
}

function isLoopback(address: string): boolean {
  const host = hostOf(address);
  if (isIPv4(host)) return LOOPBACK.check(host);
  return isIPv6(host) ? LOOPBACK.check(host, "ipv6") : /(^|\.)localhost\.?$/i.test(host);
}
