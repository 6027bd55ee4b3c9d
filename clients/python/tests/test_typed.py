"""Pydantic models and dataclasses as the data of events."""

import enum
from collections import namedtuple
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypeVar
from uuid import UUID, uuid4

import pydantic
import pytest
from pydantic.alias_generators import to_camel

from tsq import Client, Message
from tsq.testing import FakeServer

T = TypeVar("T")


class Kind(enum.Enum):
    PAID = "paid"


class Customer(pydantic.BaseModel):
    full_name: str = pydantic.Field(alias="fullName")


@dataclass
class Line:
    price: Decimal
    tags: tuple[str, ...] = ()


@dataclass
class Order:
    id: UUID
    kind: Kind
    at: datetime
    customer: Customer | None
    lines: list[Line] = field(default_factory=list)


def test_models_and_dataclasses_come_back_as_they_were_published():
    customer = Customer(fullName="Ann")
    at = datetime(2030, 1, 1, tzinfo=UTC)
    order = Order(UUID(int=7), Kind.PAID, at, customer, [Line(Decimal("1.10"), ("a",))])
    with FakeServer() as server:
        Client().publish_bulk("shop", [order, customer])
    first, second = server.messages("shop")
    assert (first.parse(Order), second.parse(Customer)) == (order, customer)
    assert Message(b'{"price":"1","newer":1}').parse(Line) == Line(Decimal(1))


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        (b"{}", r"Line.price is missing"),
        (b'{"price":"x"}', r"Line.price must be Decimal"),
        (b'{"price":1,"tags":[1]}', r"Line.tags\[0\] must be str"),
        (b"[]", r"Line must be Line"),
    ],
)
def test_a_body_that_does_not_fit_names_the_field(body, problem):
    with pytest.raises(ValueError, match=problem):
        Message(body).parse(Line)


def published(value):
    with FakeServer() as server:
        Client().publish("shop", value)
    return server.messages("shop")[0]


@dataclass
class Paid:
    order: int


@dataclass
class Refunded:
    order: int
    reason: str = ""


@dataclass
class Envelope(Generic[T]):  # noqa: UP046 - Applications have both spellings.
    data: T
    earlier: list[T] = field(default_factory=list)


@dataclass
class Page[Item](Envelope[list[Item]]):
    last: Item | None = None


@dataclass
class Payment(Envelope[Paid | Refunded]):
    pass


class Opened(pydantic.BaseModel):
    type: Literal["opened"] = "opened"


class Closed(pydantic.BaseModel):
    type: Literal["closed"] = "closed"


@dataclass(frozen=True)
class Stamped:
    id: UUID = field(init=False, default_factory=uuid4)


@pydantic.dataclasses.dataclass(config={"alias_generator": to_camel})
class Link:
    home_page: pydantic.HttpUrl


Tagged = Annotated[Opened | Closed, pydantic.Field(discriminator="type")]


@pytest.mark.parametrize(
    ("value", "hint"),
    [
        (Refunded(1, "broken"), Paid | Refunded),
        (Paid(1), Refunded | Paid),
        (Paid(1), dict | Paid),
        ([Refunded(1)], list[Paid] | list[Refunded]),
        (Envelope(Refunded(1), [Refunded(2)]), Envelope[Paid] | Envelope[Refunded]),
        (Payment(Refunded(1), [Paid(1)]), Payment),
        (Page([Paid(1)], last=Paid(2)), Page[Paid]),
        (Envelope({"a": 1.5}), Envelope),
        (Closed(), Opened | Closed),
        (Closed(), Tagged),
        (Closed(), pydantic.TypeAdapter(Tagged)),
        (Envelope(Closed()), Envelope[Tagged]),
        (Stamped(), Stamped),
        (Link(homePage="https://example.com/"), Link),
        (Payment(Paid(1)), Annotated[Payment, "a note"]),
    ],
)
def test_a_value_comes_back_as_its_own_type(value, hint):
    assert published(value).parse(hint) == value


def test_members_of_a_union_that_fit_equally_well_are_not_guessed():
    shipped = make_dataclass("Shipped", [("order", int)])
    with pytest.raises(ValueError, match="fits Paid and Shipped equally well"):
        published(Paid(1)).parse(Paid | shipped)


def test_only_a_decimal_field_gets_a_decimal_and_it_keeps_every_digit():
    number = "1.123456789012345678"
    message = Message(f'{{"data":{number},"earlier":[{number}]}}'.encode())
    assert message.parse(Envelope[Decimal]).data == Decimal(number)
    for hint in float, Any:
        read = message.parse(Envelope[hint])
        assert repr([read.data, *read.earlier]) == repr([float(number)] * 2)


@pytest.mark.parametrize("hint", [Paid(1), "Paid", complex])
def test_what_is_no_type_of_json_is_refused(hint):
    with pytest.raises(TypeError, match="use a Pydantic model, a dataclass, or a union"):
        Message(b"{}").parse(hint)


@pytest.mark.parametrize("one", [Opened(), namedtuple("Row", "a")(1), bytearray(b"ab"), {"a": 1}])
def test_one_body_is_no_bulk(one):
    with FakeServer() as server, pytest.raises(TypeError, match="messages must be a list"):
        Client().publish_bulk("shop", one)
    assert server.messages("shop") == []
