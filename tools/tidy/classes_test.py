"""Tests of classes.py."""

from classes import Classes, check


def fields(count):
    return "".join(f"  int f{i} = 0;\n" for i in range(count))


def findings(files):
    return check(files)[0]


def test_counts():
    for count, code in [
        (3, "bool a = false, b{true}, *c;"),
        (1, "std::map<int, std::pair<int, int>> a;"),
        (2, "std::function<void(int, int)> a = [](int, int) {}; void (*b)(int, int);"),
        (3, "size_t a = 1 << 20, b = f(1, 2); std::array<char, (1 << 4)> c;"),
        (3, "int a = 1'000; char b = '{'; int c = 2'000;"),
        (2, 'std::string a = "; // {", b = R"x(")}")x";  // int c;\n/* int d; */'),
        (2, "[[maybe_unused]] alignas(8) char a[4]; unsigned b : 1;"),
        (1, "A() : a{1}, b(2), c{3} { int x; } int a;"),
        (1, "bool operator<(const A&) const; A& operator=(A&&) = default; void operator()() {} int a;"),
        (1, "template <typename T = int> void f(T t = {}) { int x; }\n private:\n int a;"),
        (0, "static constexpr int k = 1; using B = int; friend class C; struct D; enum class E { kA, kB };"),
        (1, "struct B { int x, y; }; struct { int x, y; } a;"),
    ]:
        assert count == Classes({"a.h": f"class A final : public B<int> {{ {code} }};"}).all[0].data_members, code


def test_data_member_limit():
    assert findings({"a.h": f"class A {{{fields(40)}}};"}) == []
    assert findings({"a.h": f"class A {{ class B {{{fields(41)}}}; }};"}) == ["a.h: B has 41 data members, more than 40"]


def test_only_plain_structs_are_exempt():
    for count, rest in [(0, ""), (0, "int sum() const { return f0 + f1; }"), (1, "void step();"), (1, "private: int a;")]:
        assert count == len(findings({"a.h": f"struct A {{{fields(41)} {rest}}};"})), rest


def test_file_limit():
    files = {
        "a.h": "namespace x::y { class A { class B; }; }",
        "1.cc": "namespace x { namespace y { A::A() : a{1} {} } }",
        "2.cc": "namespace x::y { A::~A() = default; }",
        "3.cc": "std::vector<int> x::y::A::f() const { return {}; }",
        "user.cc": "namespace x::y { int i = A::f(); A::B g() { return A::f(); } void A::B::h() {} }",
        "namesake.cc": "namespace z { void A::f() {} }",
    }
    assert findings(files) == []
    files["4.cc"] = "namespace x::y { bool A::operator==(const A&) const { return true; } }"
    assert findings(files) == ["a.h: A spans 5 files, more than 4: 1.cc, 2.cc, 3.cc, 4.cc, a.h"]


def test_node_header_is_restricted():
    include = '#include "server/node/node.h"\n'
    found = findings(
        {
            "server/node/README.md": "`node` `start` `lessor`",
            "server/node/node.h": "namespace fairlead::node { class Node {}; }",
            "server/node/node.cc": include,
            "server/node/start.cc": include + "namespace fairlead::node { void Node::start() {} }",
            "server/node/cluster_for_test.h": include,
            "server/node/lessor.cc": include,
            "ctl/a.cc": include,
        }
    )
    assert [line.split(":")[0] for line in found] == ["server/node/lessor.cc"]


def test_readmes():
    paths = ["a/log.h", "a/log_core.h", "a/real/disk.cc", "a/real/net.cc", "a/x_test.cc", "a/x_fuzz.cc", "b/one.h"]
    files = {"server/" + path: "" for path in paths} | {"server/a/README.md": "The log: `log_core`, `real/disk.h`."}
    assert findings(files) == ["server/a/README.md: does not name log, net", "server/b/README.md: does not name one"]
