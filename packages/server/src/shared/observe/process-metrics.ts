import { readdirSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import { readProc } from "@kvorum/base/node";
import type { MetricFamily, MetricType } from "./metric-family.ts";

/**
 * The process_* and os_* families, read from Node and, on Linux, from /proc; where there is none
 * its lines are missing. The library's own collector is not used, because it starts timers and
 * observers that nothing can stop again, while a node can be started and closed many times.
 */
export function processFamilies(startSeconds: number): readonly MetricFamily[] {
  const limit = openFilesLimit();
  const rows: readonly (readonly [string, MetricType, string, () => number | undefined])[] = [
    ["process_cpu_seconds_total", "counter", "CPU time in seconds.", cpuSeconds],
    ["process_max_fds", "gauge", "Limit on open file descriptors.", () => limit],
    ["process_open_fds", "gauge", "Open file descriptors.", openFiles],
    ["process_resident_memory_bytes", "gauge", "Resident memory.", residentBytes],
    ["process_virtual_memory_bytes", "gauge", "Virtual memory.", virtualBytes],
    ["process_start_time_seconds", "gauge", "Start as a Unix time.", () => startSeconds],
    ["os_fd_limit", "gauge", "Limit on open file descriptors.", () => limit],
    ["os_fd_used", "gauge", "Open file descriptors.", openFiles],
    ["nodejs_heap_size_used_bytes", "gauge", "JavaScript heap in use.", heapUsed],
    ["nodejs_heap_size_total_bytes", "gauge", "JavaScript heap size.", heapTotal],
    ["nodejs_external_memory_bytes", "gauge", "Off-heap memory of buffers.", externalBytes],
  ];
  return rows.map(([name, type, help, read]) => ({
    name,
    help,
    type,
    samples: () => {
      const value = read();
      return value === undefined ? [] : [{ labels: {}, value }];
    },
  }));
}

/** Soft limit of open files, or undefined where /proc does not tell. */
export function openFilesLimit(): number | undefined {
  const found = /^Max open files\s+(\d+)/m.exec(readProc("/proc/self/limits"));
  return found ? Number(found[1]) : undefined;
}

/** Undefined on a Linux without /proc, where `process.memoryUsage` throws. */
export function residentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss();
  } catch {
    return undefined;
  }
}

function openFiles(): number | undefined {
  try {
    return readdirSync("/proc/self/fd").length;
  } catch {
    return undefined;
  }
}

function virtualBytes(): number | undefined {
  const kib = /^VmSize:\s+(\d+) kB/m.exec(readProc("/proc/self/status"))?.[1];
  return kib === undefined ? undefined : Number(kib) * 1024;
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

const heapUsed = () => getHeapStatistics().used_heap_size;
const heapTotal = () => getHeapStatistics().total_heap_size;
const externalBytes = () => getHeapStatistics().external_memory;
