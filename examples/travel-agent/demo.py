"""Stand-ins for a model and a hotel service, so that the example needs no account. They log to `hotels.log`."""

from typing import Any

from pydantic_ai import ModelMessage, ModelResponse, TextPart, ToolCallPart, ToolReturnPart, UserPromptPart
from pydantic_ai.models.function import AgentInfo, FunctionModel


def log(line: str) -> None:
    with open("hotels.log", "a") as file:
        file.write(f"{line}\n")


def find_hotel(city: str) -> str:
    return f"Hotel {city}"


def book(hotel: str) -> str:
    log(f"booked {hotel}")
    if hotel == "Hotel Atlantis":
        raise TimeoutError("the hotel did not answer")
    return f"room 7 at {hotel}"


def cancel(step: dict[str, Any]) -> None:
    log(f"cancelled {step['input']['hotel']}")


async def respond(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
    """Finds a hotel in each city of a request such as "Rome and Paris", books them all, and reports the rooms."""
    newest = messages[-1].parts
    if isinstance(newest[0], UserPromptPart):
        cities = str(newest[0].content).split(" and ")
        return ModelResponse([ToolCallPart("find_hotel", {"city": city}) for city in cities])
    results = [part for part in newest if isinstance(part, ToolReturnPart)]
    if results[0].tool_name == "find_hotel":
        return ModelResponse([ToolCallPart("book", {"hotel": result.content}) for result in results])
    return ModelResponse([TextPart(f"You have {' and '.join(str(result.content) for result in results)}.")])


model = FunctionModel(respond)
