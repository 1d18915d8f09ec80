import asyncio

from mcp import Client, StdioServerParameters

server = StdioServerParameters(command="orbit-mcp", args=["--address", "127.0.0.1:7401", "--workflow", "refund*"])


async def main() -> None:
    async with Client(server) as orbit:
        arguments = {"order": "A7"}
        for _ in range(3):
            result = (await orbit.call_tool("start_refund", arguments)).structured_content
            print(result["status"], result.get("output", ""))
            arguments.setdefault("request_id", result.get("request_id"))


asyncio.run(main())
